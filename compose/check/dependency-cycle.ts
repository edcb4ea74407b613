import { type ComposeServices, startsAfter } from '../translate/service.ts';

/**
 * Throws if services depend on each other in a cycle, because their tasks would wait forever.
 * Compose skips its own check with `--no-consistency`, but it does add the dependencies that other fields imply.
 * A dependency that natswarm ignores does not count: such projects deploy on earlier releases, and must keep doing so.
 */
export function refuseDependencyCycle(services: ComposeServices): void {
  const checked = new Set<string>();
  const visit = (name: string, path: readonly string[]): void => {
    if (checked.has(name)) return;
    if (path.includes(name)) {
      const cycle = [...path.slice(path.indexOf(name)), name].join(' -> ');
      throw new Error(
        `dependency cycle detected: ${cycle}; remove one of these dependencies from depends_on, links, volumes_from, network_mode, ipc or pid`,
      );
    }
    const awaited = startsAfter(name, services, () => undefined)?.split(',') ?? [];
    for (const other of awaited) visit(other, [...path, name]);
    checked.add(name);
  };
  for (const name of Object.keys(services)) visit(name, []);
}
