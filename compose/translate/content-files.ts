// Checks the sizes and modes of the files that a project's secrets and configs are read from.
import { type Stats, statSync } from 'node:fs';
import type { ApiService } from '../../domain/model/docker-api.ts';
import { bytesMax } from '../../domain/spec/dependency.ts';
import type { ComposeService } from './service.ts';
import type { ComposeProject } from './stack-file.ts';

const statsOf = (file: string | undefined): Stats | undefined =>
  file ? statSync(file.replaceAll('$$', '$'), { throwIfNoEntry: false }) : undefined;

/** Throws if a secret's or config's file is empty or too large. The swarm's own error would not name the file. */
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

/**
 * Makes a service's configs executable if their files are, as under Compose, which mounts the file itself. A config that is already
 * deployed with another mode keeps it, so that the tasks are not replaced.
 */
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
