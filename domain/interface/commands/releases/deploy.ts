import { createCommandFor, updateCommandFor } from '../dependency.ts';
import { networkCreate } from '../network.ts';
import { renewCommandFor } from '../new-version.ts';
import { PortConflict } from '../port-conflicts.ts';
import { serviceCreate, serviceRemove, serviceUpdateWith } from '../service.ts';
import { listIn } from '../../../store/kinds/kind.ts';
import type { DependencyKind } from '../../../model/dependency.ts';
import { isJob, jobRunOf } from '../../../model/mode.ts';
import type { Service } from '../../../model/objects.ts';
import { portKey } from '../../../model/ports.ts';
import type { ReleaseWork } from '../../../model/release.ts';
import { withSpec } from '../../../orchestration/planners/next-version.ts';
import { isPaused } from '../../../orchestration/planners/update-state.ts';
import { claimsOf } from '../../../proxy/routes.ts';
import { plainFields, sameData } from '../../../common/same-data.ts';
import { dependencySpecFrom } from '../../../spec/dependency.ts';
import { invalid } from '../../../spec/faults.ts';
import { httpLabels } from '../../../spec/labels/http.ts';
import { jobBefore } from '../../../spec/labels/gate.ts';
import { stackLabel, stackOf } from '../../../spec/labels/stack.ts';
import type { View } from '../../../store/view.ts';
import { newestOf, servicesOf } from '../../../releases/content.ts';
import { Interim } from '../../../releases/interim.ts';
import { requireProtectionKept } from '../../../releases/protection.ts';
import type { ShippedChoice } from '../../../releases/shipped.ts';
import { contentChangeOf, rotatedSecretWarning } from '../../../releases/secret-values.ts';
import { type Draft, inAnyOrder, type Step } from './draft.ts';
import { suspended } from '../../../releases/suspended.ts';

type Fields = Readonly<Record<string, unknown>>;

/** A stack as a client submits it. The specs are in the format of Docker's API. */
export interface Submission {
  readonly id: string;
  readonly apiVersion?: string | undefined;
  readonly services: readonly { readonly spec: object }[];
  readonly networks?: readonly object[] | undefined;
  readonly secrets?: readonly object[] | undefined;
  readonly configs?: readonly object[] | undefined;
  readonly prune?: boolean | undefined;
  readonly rollbackOnFailure?: boolean | undefined;
  /** The deploy may end the protection of services. */
  readonly allowUnsafe?: boolean | undefined;
  readonly shipped?: ShippedChoice | undefined;
  /** The release that has fetched its images for this submission. */
  readonly fetched?: string;
}

const fieldsOf = (value: unknown): Fields => plainFields(value) ?? {};

/** Returns the `Name` of a spec that has not been validated yet. Throws if it has no name. */
export function nameIn(spec: unknown): string {
  const { Name } = fieldsOf(spec);
  if (typeof Name === 'string' && Name !== '') return Name;
  throw invalid('each object of a release needs a Name');
}

/** Returns the labels of a spec that has not been validated yet, without those whose value is not a string. */
export function labelsIn(spec: object): Record<string, string> {
  const texts = Object.entries(fieldsOf(fieldsOf(spec)['Labels'])).filter(
    ([, value]) => typeof value === 'string',
  );
  return Object.fromEntries(texts) as Record<string, string>;
}

/** Throws if two services of the release claim the same proxy route. `claimRoutes` allows that within a stack, so a route can move. */
function checkRoutes(view: View, names: readonly string[]): void {
  const owners = new Map<string, string>();
  for (const name of names)
    for (const { key } of claimsOf(view, (view.serviceByName(name) as Service).spec)) {
      const owner = owners.get(key);
      if (owner) throw invalid(`route ${key} of ${name} is already in use by service ${owner}`);
      owners.set(key, name);
    }
}

/**
 * Runs `write`, and adds advice to a conflict on port 80 or 443, which several sites can share only behind the proxy.
 * Only releases get this advice: Docker's own API routes keep Docker's message.
 */
function withRouteAdvice(write: () => void): void {
  try {
    write();
  } catch (error) {
    if (!(error instanceof PortConflict && ['tcp/80', 'tcp/443'].includes(portKey(error.port))))
      throw error;
    throw invalid(
      `${error.message}. To serve it through the HTTPS proxy, remove the port and set the label ${httpLabels.host}=DOMAIN`,
    );
  }
}

/** Runs the steps, retrying refused ones while others succeed. Throws the first refusal that remains. */
function runAll(steps: readonly Step[]): void {
  const [refusal] = inAnyOrder(steps);
  if (refusal) throw refusal;
}

/** Writes a submitted stack into a draft. Throws the first refusal. */
export class Deploy {
  /** The progress lines, worded as by `docker stack deploy`. */
  readonly steps: string[] = [];
  /** The networks, secrets and configs that this deploy has created. An automatic rollback removes them. */
  readonly created: ReleaseWork['created'][number][] = [];
  /** The IDs of the services that this deploy prunes, but does not remove yet, because a rollback may bring them back. */
  readonly pruned: string[] = [];
  readonly #draft: Draft;
  readonly #stack: string;
  readonly #apiVersion: string;
  /** The user's choices that override the checks of a service's update. */
  readonly #overrides: Pick<Submission, 'allowUnsafe' | 'shipped'>;
  /** What others have changed in the stack while this release was fetching its images. The deploy preserves those changes. */
  readonly #interim: Interim;

  /**
   * Performs the whole deploy on the draft: it writes networks, secrets and configs, then prunes services, and then writes services.
   * Refused steps are retried while others succeed, because one service may need a port that another service gives up.
   * @param stopped The IDs of the services that a replaced release was pruning.
   */
  constructor(draft: Draft, given: Submission, stopped: readonly string[]) {
    const { id: stack, apiVersion = '', services } = given;
    this.#draft = draft;
    this.#stack = stack;
    this.#apiVersion = apiVersion;
    this.#overrides = { allowUnsafe: given.allowUnsafe, shipped: given.shipped };
    this.#interim = new Interim(draft.view, given.fetched);
    const names = new Set(services.map(({ spec }) => nameIn(spec)));
    if (names.size < services.length) throw invalid('two services have the same name');
    this.#writeNetworksAndFiles(given);
    for (const service of servicesOf(draft.view, stack)) {
      const isOmitted = !names.has(service.spec.Name);
      if (isOmitted && (given.prune || stopped.includes(service.id)))
        this.#prune(service, given.rollbackOnFailure === true);
    }
    this.#writeServices(services);
  }

  #writeNetworksAndFiles({ networks = [], secrets = [], configs = [] }: Submission): void {
    const stepsFor = (specs: readonly object[], write: (spec: object) => void): readonly Step[] =>
      specs.map((spec) => ({ name: nameIn(spec), run: () => write(spec) }));
    runAll([
      ...stepsFor(networks, (spec) => this.#network(spec)),
      ...stepsFor(secrets, (spec) => this.#secretOrConfig('secret', spec)),
      ...stepsFor(configs, (spec) => this.#secretOrConfig('config', spec)),
    ]);
  }

  #writeServices(services: Submission['services']): void {
    // A service's label may name a job that runs before its update. Those jobs are written first.
    const precedingJobs = services.map(({ spec }) => `${this.#stack}_${jobBefore(labelsIn(spec))}`);
    const priorityOf = ({ name }: Step): number => (precedingJobs.includes(name) ? 1 : 0);
    const steps = services
      .filter(({ spec }) => !this.#interim.keepsService(nameIn(spec)))
      .map((one) => ({
        name: nameIn(one.spec),
        run: () => withRouteAdvice(() => this.#service(one)),
      }))
      .sort((a, b) => priorityOf(b) - priorityOf(a));
    runAll(steps);
    const writtenNames = steps.map(({ name }) => name);
    checkRoutes(this.#draft.view, writtenNames);
  }

  /** Returns the body of a command for this spec, with the stack's label added. */
  #body(given: object): { readonly spec: Fields; readonly apiVersion: string } {
    const Labels = { ...fieldsOf(fieldsOf(given)['Labels']), [stackLabel]: this.#stack };
    return { spec: { ...given, Labels }, apiVersion: this.#apiVersion };
  }

  #network(spec: object): void {
    const [known] = this.#draft.view.where('network', 'name', nameIn(spec));
    if (stackOf(known?.spec.Labels) === this.#stack) return;
    this.created.push({ kind: 'network', id: this.#draft.run(networkCreate, this.#body(spec)) });
    this.steps.push(`Creating network ${nameIn(spec)}`);
  }

  /** Creates a secret or config, or gives it new content and labels. */
  #secretOrConfig(kind: DependencyKind, given: object): void {
    const [draft, body] = [this.#draft, this.#body(given)];
    const spec = dependencySpecFrom(kind, body.spec, body.apiVersion);
    const { Name, Data } = spec;
    const known = newestOf(draft.view, kind, Name);
    if (known === undefined) {
      this.created.push({ kind, id: draft.run(createCommandFor(kind), body) });
      this.steps.push(`Creating ${kind} ${Name}`);
      return;
    }
    // If this release leaves the secret or config unchanged, and somebody has renewed it during the image fetch, the newer version stays.
    const preserved = this.#interim.keptFiles.find((one) => one.kind === kind && one.name === Name);
    if (preserved && preserved.id !== known.id) return;
    const change = contentChangeOf(draft.ctx.sha256, known, Data);
    // `kept`: the deploy brings a value that `natswarm secret update` has replaced, so the current value stays.
    if (change === 'kept') draft.warnings.push(rotatedSecretWarning(Name));
    if (change === 'changed' && stackOf(known.spec.Labels) === this.#stack)
      draft.run(renewCommandFor(kind), {
        spec: { Name, Data },
        noRoll: true,
        keep: true,
        deploy: true,
      });
    const { id, meta } = newestOf(draft.view, kind, Name) ?? known;
    const update = change === 'kept' ? { spec: { ...spec, Data: '' } } : body;
    draft.run(updateCommandFor(kind), { ...update, id, version: meta.version });
  }

  /**
   * Removes a service that the stack's file omits.
   * @param mayReturn Whether a rollback may bring the service back. In that case it is only stopped for the time being, and keeps its ID.
   */
  #prune(service: Service, mayReturn: boolean): void {
    const draft = this.#draft;
    if (this.#interim.keepsService(service.spec.Name)) return;
    const checkProtection = (): void => requireProtectionKept(service.spec, undefined);
    if (!this.#overrides.allowUnsafe) runAll([{ name: service.spec.Name, run: checkProtection }]);
    this.steps.push(`Removing service ${service.spec.Name}`);
    if (!mayReturn) {
      draft.run(serviceRemove, { id: service.id });
      return;
    }
    this.pruned.push(service.id);
    // A job is not suspended, because any update would run it again.
    if (!isJob(service)) draft.apply(withSpec(service, suspended(service.spec), draft.ctx.now));
  }

  #service(given: Submission['services'][number]): void {
    const [draft, name] = [this.#draft, nameIn(given.spec)];
    const known = draft.view.serviceByName(name);
    const present = stackOf(known?.spec.Labels) === this.#stack ? known : undefined;
    const TaskTemplate = this.#templateOf(given.spec, present);
    const body = { ...given, ...this.#body({ ...given.spec, TaskTemplate }) };
    const update = serviceUpdateWith((spec) => this.#interim.merged(spec));
    if (present)
      draft.run(update, {
        ...body,
        ...this.#overrides,
        id: present.id,
        version: present.meta.version,
        byRelease: true,
      });
    else draft.run(serviceCreate, { ...body, byRelease: true });
    // The spec alone does not show a change: a deploy of the same spec still runs a job again, and resumes a paused update.
    const updateFingerprint = (one?: Service): unknown =>
      one && [one.spec, isJob(one) ? jobRunOf(one) : isPaused(one)];
    const isSame = sameData(
      updateFingerprint(present),
      updateFingerprint(draft.view.serviceByName(name)),
    );
    const step = `${isSame ? 'Unchanged' : 'Updating'} service ${name} (id: ${present?.id})`;
    this.steps.push(present ? step : `Creating service ${name}`);
  }

  /** Returns the task template with secrets and configs resolved by name, because new versions have no IDs before the release. */
  #templateOf(spec: object, present: Service | undefined): Fields {
    const template = fieldsOf(fieldsOf(spec)['TaskTemplate']);
    const container = plainFields(template['ContainerSpec']);
    const resolved = (kind: DependencyKind, noun: string): Fields => ({
      [`${noun}s`]: listIn<Fields>(container?.[`${noun}s`]).map((one) => {
        const found = newestOf(this.#draft.view, kind, String(one[`${noun}Name`]));
        return { ...one, [`${noun}ID`]: found?.id ?? 'unknown' };
      }),
    });
    // The counter of `docker service update --force` must not fall back, because any change of it replaces the tasks.
    const forced = [template['ForceUpdate'], present?.spec.TaskTemplate.ForceUpdate];
    return {
      ...template,
      ForceUpdate: Math.max(...forced.map((count) => Number(count) || 0)),
      ...(container && {
        ContainerSpec: {
          ...container,
          ...resolved('secret', 'Secret'),
          ...resolved('config', 'Config'),
        },
      }),
    };
  }
}
