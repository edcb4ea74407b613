// The user's Compose project: its edits, and the request that deploys it.

import {
  type ByName,
  type Defect,
  type Deploy,
  type Edit,
  entriesOf,
  type Name,
  type Scenario,
  type ServiceShape,
} from './scenario.ts';
import type { Container, Swarm } from './swarm.ts';

export const stackName = 'shop';
export const fullName = (name: string): string => `${stackName}_${name}`;

interface Version {
  readonly image: string;
  readonly env: string;
  /** It is passed as the container's argument, and decides what the container does. */
  readonly defect?: Defect;
}

export interface Submission {
  readonly body: object;
  /** The version of each service, in the format of `versionOf`. */
  readonly versions: ByName<string>;
  readonly hasDefect: boolean;
}

export const versionOf = (image: string, env: readonly string[]): string =>
  [image, ...env].join(' ');

/** The fields of `#specOf` that are read back from the API. */
export interface ShownSpec {
  readonly Mode: { readonly Replicated?: { readonly Replicas: number } };
  readonly TaskTemplate: {
    readonly ContainerSpec: { Image: string; Env: string[]; Args: string[]; Mounts?: object[] };
    readonly Placement?: { readonly Constraints?: string[]; readonly MaxReplicas?: number };
  };
}

export const specIn = (swarm: Swarm, service: string): ShownSpec | undefined =>
  swarm.service(service)?.Spec as ShownSpec | undefined;

/** Returns the memory that a container reserves. It is passed as an argument too, because adapters show no reservations. */
export const gibOf = ({ args }: Pick<Container, 'args'>): number => Number(args[1]);

function edited(name: Name, version: Version, edit: Edit, step: number): Version {
  const { env } = version;
  if (edit === 'absent') return version;
  if (edit === 'env') return { ...version, env: `V=${step}` };
  if (edit === 'command') return { ...version, defect: edit };
  if (edit === 'image') return { image: `${name}:v${step}`, env };
  return { image: `${name}:${edit}${step}`, env, defect: edit };
}

export class Project {
  readonly #subnet: string | undefined;
  readonly #hostIds: readonly string[];
  readonly #shapes: Map<Name, ServiceShape>;
  readonly #versions = new Map<Name, Version>();
  readonly #lastGood = new Map<Name, Version>();
  readonly #absent = new Set<Name>();
  #secret = 'first';

  /** @param hostIds the present node IDs, which change when a host joins again */
  constructor({ stack, subnet }: Scenario, hostIds: readonly string[]) {
    this.#subnet = subnet;
    this.#hostIds = hostIds;
    this.#shapes = new Map(entriesOf(stack));
  }

  /** Edits the files as the step says, and returns their `release.submit`. */
  edit({ edits = {}, set = {}, keepsDefects, newSecret }: Deploy, step: number): Submission {
    if (newSecret) this.#secret = `deployed${step}`;
    for (const [name, shape] of this.#shapes) {
      const edit = edits[name];
      const known = (keepsDefects ? this.#versions : this.#lastGood).get(name) ?? {
        image: `${name}:v0`,
        env: 'V=0',
      };
      const version = edit ? edited(name, known, edit, step) : known;
      this.#shapes.set(name, { ...shape, ...set[name] });
      this.#versions.set(name, version);
      if (version.defect === undefined) this.#lastGood.set(name, version);
      if (edit === 'absent') this.#absent.add(name);
      else if (edit) this.#absent.delete(name);
    }
    return this.#submission();
  }

  #submission(): Submission {
    const versions = [...this.#versions].filter(([name]) => this.#has(name));
    const isUsed = (field: 'net' | 'secret'): boolean =>
      versions.some(([name]) => this.#shapes.get(name)?.[field]);
    const IPAM = this.#subnet && { Config: [{ Subnet: this.#subnet }] };
    const body = {
      services: versions.map(([name, version]) => ({ spec: this.#specOf(name, version) })),
      networks: isUsed('net') ? [{ Name: fullName('net'), Driver: 'overlay', IPAM }] : [],
      secrets: isUsed('secret') ? [{ Name: fullName('key'), Data: btoa(this.#secret) }] : [],
      prune: true,
    };
    return {
      // JSON drops the undefined fields, as a client does.
      body: JSON.parse(JSON.stringify(body)) as object,
      versions: Object.fromEntries(
        versions.map(([name, { image, env }]) => [name, versionOf(image, [env])]),
      ),
      hasDefect: versions.some(([, { defect }]) => defect),
    };
  }

  #has(name: Name | undefined): boolean {
    return name !== undefined && this.#shapes.has(name) && !this.#absent.has(name);
  }

  #specOf(name: Name, version: Version): object {
    const shape = this.#shapes.get(name) ?? {};
    const { replicas = 1, attempts, gib } = shape;
    const isJob = name === 'migrate' || name === 'render';
    const labels = Object.entries(this.#labelsOf(name, shape)).filter(
      ([, value]) => value !== undefined,
    );
    const retries = attempts && { Condition: 'on-failure', MaxAttempts: attempts };
    return {
      Name: fullName(name),
      Labels: Object.fromEntries(labels.map(([key, value]) => [`natswarm.${key}`, `${value}`])),
      Mode: isJob
        ? { ReplicatedJob: {} }
        : replicas === 'global'
          ? { Global: {} }
          : { Replicated: { Replicas: replicas } },
      UpdateConfig: isJob
        ? undefined
        : { Parallelism: shape.parallel ?? 1, Order: shape.order, FailureAction: shape.onFailure },
      TaskTemplate: {
        ContainerSpec: containerSpecOf(name, shape, version),
        Placement: { Constraints: this.#constraintsOf(shape), MaxReplicas: shape.perNode },
        Networks: shape.net && [{ Target: fullName('net') }],
        Resources: gib && { Reservations: { MemoryBytes: gib * 2 ** 30 } },
        RestartPolicy: name === 'migrate' ? { Condition: 'none' } : retries,
      },
    };
  }

  #labelsOf(
    name: Name,
    { concurrency, timeout, after, canaryS, volume }: ServiceShape,
  ): Record<string, string | number | undefined> {
    if (name === 'migrate') return { schedule: 'never' };
    if (name === 'render')
      return { 'job.parameters': '', 'job.concurrency': concurrency, 'job.timeout': timeout };
    return {
      'update.before': name === 'web' && this.#has('migrate') ? 'migrate' : undefined,
      'start-after': this.#has(after) ? after : undefined,
      // This is the default of `natswarm deploy`.
      volumes: volume && 'pinned',
      ...(canaryS && { 'update.canary': 1, 'update.canary.wait': `${canaryS}s` }),
    };
  }

  #constraintsOf({ on, notOn }: ServiceShape): readonly string[] {
    if (typeof on === 'string') return [`node.role==${on}`];
    if (on !== undefined) return [`node.id==${this.#hostIds[on]}`];
    return notOn === undefined ? [] : [`node.id!=${this.#hostIds[notOn]}`];
  }
}

function containerSpecOf(
  name: Name,
  { health, secret, volume, data = volume && 'volume', gib = 0 }: ServiceShape,
  { image, env, defect }: Version,
): object {
  const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o400 };
  const hasHealthCheck = health ?? defect === 'unhealthy';
  const mount =
    data === 'path'
      ? { Type: 'bind', Source: `/srv/${name}` }
      : { Type: 'volume', Source: fullName(`${name}-data`) };
  return {
    Image: image,
    Env: [env],
    Args: [defect ?? (health ? 'healthy' : 'steady'), `${gib}`],
    Healthcheck: hasHealthCheck ? { Test: ['CMD', 'check'] } : undefined,
    Secrets: secret && [{ SecretName: fullName('key'), File }],
    Mounts: data && [{ ...mount, Target: '/data' }],
  };
}
