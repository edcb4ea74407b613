/** The fields of a ContainerSpec that may hold templates (swarm-compat §3.4). */
import { Fault } from '../common/errors.ts';
import { limits } from '../common/limits.ts';
import type { ContainerSpec, Labels, Mount } from '../model/spec.ts';
import { compact } from '../common/compact.ts';
import { invalid } from './faults.ts';
import { quote } from './go-text.ts';
import { TemplateBudget } from './template/budget.ts';
import { expandTemplate, isTemplate, type TemplateData } from './template/template.ts';

/** Runs an expansion, and prefixes its error with the field that was being expanded, as Go's wrapped errors do. */
function withErrorContext<T>(what: () => string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw error instanceof Fault ? invalid(`${what()}: ${error.message}`) : error;
  }
}

type Expand = (text: string) => string;

/** Returns a function that expands the texts of one container. They share limits, because an expansion blocks the leader. */
function expander(data: TemplateData): Expand {
  let total = 0;
  const budget = new TemplateBudget();
  return (text) => {
    total += isTemplate(text) ? text.length : 0;
    if (total > limits.templateTextMax)
      throw invalid(`templates have more than ${limits.templateTextMax} characters together`);
    return expandTemplate(text, data, { budget });
  };
}

function expandEnv(entry: string, expand: Expand): string {
  const at = entry.indexOf('=');
  if (at === -1 || !isTemplate(entry)) return entry;
  return withErrorContext(
    () => `expanding env failed: expanding env ${quote(entry)}`,
    () => entry.slice(0, at + 1).concat(expand(entry.slice(at + 1))),
  );
}

function expandMap(map: Labels | undefined, what: string, expand: Expand): Labels | undefined {
  if (map === undefined || !Object.values(map).some(isTemplate)) return map;
  const entries = Object.entries(map).map(([key, value]) => [
    key,
    withErrorContext(
      () => `${what}: expanding map entry ${quote(key)}=${quote(value)}`,
      () => expand(value),
    ),
  ]);
  return Object.fromEntries(entries) as Labels;
}

function expandText(text: string | undefined, what: string, expand: Expand): string | undefined {
  if (text === undefined || !isTemplate(text)) return text;
  return withErrorContext(
    () => `${what} ${quote(text)}`,
    () => expand(text),
  );
}

type VolumeOptions = NonNullable<Mount['VolumeOptions']>;
function expandVolume(volume: VolumeOptions, expand: Expand): VolumeOptions {
  const { DriverConfig } = volume;
  return compact({
    ...volume,
    Labels: expandMap(volume.Labels, 'expanding volume labels', expand),
    DriverConfig:
      DriverConfig &&
      compact({
        ...DriverConfig,
        Options: expandMap(DriverConfig.Options, 'expanding volume driver config', expand),
      }),
  });
}

function expandMount(mount: Mount, expand: Expand): Mount {
  return withErrorContext(
    () => 'expanding mounts failed',
    () =>
      compact({
        ...mount,
        Source: expandText(mount.Source, 'expanding mount source', expand),
        Target: expandText(mount.Target, 'expanding mount target', expand),
        VolumeOptions: mount.VolumeOptions && expandVolume(mount.VolumeOptions, expand),
      }),
  );
}

/** Expands the templates of one task. Throws a `Fault` with the field and Go's text for an invalid template. */
export function expandContainer(container: ContainerSpec, data: TemplateData): ContainerSpec {
  const expand = expander(data);
  const { Env, Mounts, Hostname } = container;
  const env = Env?.map((entry) => expandEnv(entry, expand));
  const mounts = Mounts?.map((mount) => expandMount(mount, expand));
  const hostname =
    Hostname !== undefined && isTemplate(Hostname)
      ? withErrorContext(
          () => 'expanding hostname failed',
          () => expand(Hostname),
        )
      : Hostname;
  return compact({ ...container, Env: env, Mounts: mounts, Hostname: hostname });
}
