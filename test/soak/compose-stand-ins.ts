// A compose project for one test engine: what needs a registry, hardware or another machine has a stand-in.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Fields } from '../../compose/translate/supported-fields.ts';
import { SLEEP } from '../support/engine.ts';

type ByName<T> = Readonly<Record<string, T>>;

interface Mount extends Fields {
  readonly type: string;
  readonly source?: string;
  readonly target: string;
}
type Ulimit = number | { readonly soft: number; readonly hard: number };
interface Content {
  readonly source: string;
  readonly target?: string;
}
export interface Service extends Fields {
  readonly entrypoint?: readonly string[] | null;
  readonly container_name?: string;
  readonly hostname?: string;
  readonly links?: readonly string[];
  readonly networks?: ByName<{ readonly aliases?: readonly string[] } | null>;
  readonly volumes?: readonly Mount[];
  readonly tmpfs?: readonly string[];
  readonly devices?: readonly { readonly target: string }[];
  readonly secrets?: readonly Content[];
  readonly configs?: readonly Content[];
  readonly ulimits?: ByName<Ulimit>;
  readonly sysctls?: Fields;
  readonly deploy?: Fields & { readonly resources?: Fields };
}
export interface Project {
  readonly name: string;
  readonly services: ByName<Service>;
  readonly networks?: ByName<Fields>;
  readonly volumes?: ByName<Fields>;
  readonly secrets?: ByName<Fields>;
  readonly configs?: ByName<Fields>;
}

/** Variable with the content of each secret and config that is not in the project. */
export const contentVariable = 'STAND_IN';

const without = <T extends Fields>(fields: T, ...names: readonly string[]): T =>
  Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name))) as T;
const mapped = <T>(all: ByName<T> | undefined, change: (one: T) => T): ByName<T> =>
  Object.fromEntries(Object.entries(all ?? {}).map(([name, one]) => [name, change(one)]));

/** Folders that are mounted are made in `dir`. */
export function withStandIns(project: Project, dir: string): Project {
  const content = (one: Fields): Fields =>
    'content' in one || 'environment' in one ? one : { environment: contentVariable };
  return {
    name: project.name,
    services: mapped(project.services, (service) => standIn(service, dir)),
    networks: mapped(project.networks, (one) => without(one, 'external', 'driver', 'driver_opts')),
    volumes: mapped(project.volumes, (one) => without(one, 'external', 'driver_opts')),
    secrets: mapped(project.secrets, content),
    configs: mapped(project.configs, content),
  };
}

function standIn(service: Service, dir: string): Service {
  const { entrypoint, volumes = [], devices = [], deploy = {}, ulimits = {} } = service;
  const ofImage = ['build', 'develop', 'platform', 'pull_policy', 'healthcheck', 'depends_on'];
  const ofMachine = ['gpus', 'runtime', 'blkio_config', 'external_links', 'ports', 'profiles'];
  // a test engine may lack the right to raise limits
  const raised = ['oom_score_adj', 'memlock'];
  const resources = without(deploy.resources ?? {}, 'reservations');
  return {
    ...without(service, ...ofImage, ...ofMachine, ...raised),
    ulimits: mapped(without(ulimits, ...raised), lowered),
    image: SLEEP,
    // it ignores its arguments
    entrypoint: ['/bin/start-sleep', ...(entrypoint ?? [])],
    stop_grace_period: '0s',
    ...('group_add' in service && { group_add: ['33'] }),
    volumes: volumes.map((mount) => mountIn(dir, mount)),
    devices: devices
      .filter(({ target }) => target.startsWith('/'))
      .map((device) => ({ ...device, source: '/dev/null' })),
    ...('labels' in service && {
      labels: without(service['labels'] as Fields, 'natswarm.devices'),
    }),
    deploy: { ...without(deploy, 'placement'), resources },
  };
}

const lowered = (limit: Ulimit): Ulimit =>
  typeof limit === 'number' ? limit >> 4 : { soft: limit.soft >> 4, hard: limit.hard >> 4 };

/** No folder of this machine is mounted. */
function mountIn(dir: string, mount: Mount): Mount {
  if (mount.type === 'volume') return without(mount, 'volume');
  if (mount.type !== 'bind') return mount;
  const source = join(dir, 'mounted', mount.source ?? '');
  mkdirSync(source, { recursive: true });
  return { ...without(mount, 'bind'), source, target: join('/mounted', mount.target) };
}
