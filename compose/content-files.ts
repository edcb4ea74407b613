/** The files behind a project's secrets and configs. */
import { type Stats, statSync } from 'node:fs';
import type { ApiService } from '../domain/model/docker-api.ts';
import { bytesMax } from '../domain/spec/dependency.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

const statsOf = (file: string | undefined): Stats | undefined =>
  file ? statSync(file.replaceAll('$$', '$'), { throwIfNoEntry: false }) : undefined;

/** Throws for a file that the swarm cannot store. Its own refusal would not name the file. */
export function requireStorable(project: ComposeProject): void {
  for (const kind of ['secret', 'config'] as const)
    for (const [name, { file }] of Object.entries(project[`${kind}s`] ?? {})) {
      const stats = statsOf(file);
      if (stats?.isFile() && (stats.size === 0 || stats.size >= bytesMax[kind]))
        throw new Error(
          `${kind} ${name}: ${file} has ${stats.size} bytes, but a ${kind} must have 1 to ${bytesMax[kind] - 1}; use a bind mount instead`,
        );
    }
}

const executable = 0o555;

/** Compose mounts the file itself, so a script stays executable. A config that is deployed without that keeps its mode, and its tasks. */
export function withExecutableConfigs(
  service: ComposeService,
  deployed: ApiService | undefined,
  { configs: all = {} }: ComposeProject,
): ComposeService {
  const configs = service.configs?.map((use) => {
    const isScript = ((statsOf(all[use.source]?.file)?.mode ?? 0) & 0o111) !== 0;
    const present = deployed?.Spec.TaskTemplate.ContainerSpec?.Configs?.find(({ File }) =>
      [use.target ?? `/${use.source}`, use.source].includes(File?.Name ?? ''),
    );
    const applies = isScript && (present?.File?.Mode ?? executable) === executable;
    return applies ? { mode: executable.toString(8), ...use } : use;
  });
  return configs ? { ...service, configs } : service;
}
