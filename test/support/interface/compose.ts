// What a program's `deploy` makes of the Compose fixtures.

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run } from '../engine.ts';
import { fixtures } from '../released-program.ts';
import { type Facts, leavesOf, unique } from './facts.ts';

export interface Target {
  readonly entry: string;
  readonly socket: string;
  readonly nodeId: string;
  readonly dir: string;
}

/** Replays what Docker Compose has read of the fixture, and keeps the folder of the file that `docker stack deploy` is given. */
const dockerScript = `#!/bin/sh
case "$*" in
  'compose version'*) echo 2.40.0 ;;
  compose*) cat "$TMPDIR/project.json" ;;
  stack*) cp -r "$TMPDIR"/natswarm-deploy-* "$TMPDIR/deployed" ;;
  *) exit 1 ;;
esac
`;

export async function composeFacts(target: Target): Promise<Facts> {
  writeFileSync(join(target.dir, 'docker'), dockerScript, { mode: 0o755 });
  const waiting = readdirSync(join(fixtures, 'compose')).filter((name) => !name.includes('.'));
  const facts: Facts[] = [];
  const work = async (): Promise<void> => {
    for (let name = waiting.pop(); name; name = waiting.pop())
      facts.push(await deploy(target, name));
  };
  await Promise.all([work(), work(), work()]);
  return Object.assign({}, ...facts) as Facts;
}

async function deploy({ entry, socket, nodeId, dir }: Target, name: string): Promise<Facts> {
  const [source, scratch] = [join(fixtures, 'compose', name), join(dir, `compose-${name}`)];
  const { project, values } = JSON.parse(
    readFileSync(join(source, 'project.json'), 'utf8').replaceAll(`/srv/${name}`, source),
  ) as { readonly project: object; readonly values: object };
  mkdirSync(scratch);
  writeFileSync(join(scratch, 'project.json'), JSON.stringify({ ...project, 'x-values': values }));
  const { stderr } = await run([
    ...['env', `--chdir=${source}`, `PATH=${dir}:/usr/bin:/bin`, `TMPDIR=${scratch}`],
    ...[process.execPath, entry, 'deploy', '--dry-run', `--host=unix://${socket}`],
  ]);
  const file = join(scratch, 'deployed/stack.json');
  if (!existsSync(file))
    return { [`compose ${name}`]: [`refused: ${stderr.trim().split('natswarm: ').at(-1)}`] };
  const { services, ...shared } = JSON.parse(
    readFileSync(file, 'utf8').replaceAll(source, '.').replaceAll(nodeId, 'NODE'),
    // the order of a command's words matters, and inline contents are in temporary files
    (key, value: unknown) => {
      if (['command', 'entrypoint', 'test'].includes(key) && Array.isArray(value))
        return JSON.stringify(value);
      if (typeof value !== 'string' || !value.startsWith(scratch)) return value;
      return readFileSync(join(scratch, 'deployed', basename(value)), 'utf8');
    },
  ) as { readonly services: Readonly<Record<string, object>> };
  return Object.fromEntries([
    [`compose ${name}`, settingsOf(shared)],
    ...Object.entries(services).map(([service, spec]) => [
      `compose ${name} ${service}`,
      settingsOf(spec),
    ]),
  ]) as Facts;
}

/** A mount or a port is one setting, so that its parts stay together. */
function settingsOf(part: object): readonly string[] {
  const flat = JSON.parse(JSON.stringify(part), (_, value: unknown) => {
    if (Array.isArray(value))
      return value.map((item) =>
        leavesOf(item)
          .map(([path, one]) => (path ? `${path}:` : '') + String(one))
          .toSorted()
          .join(),
      );
    return typeof value === 'object' && Object.keys(value ?? {}).length === 0 ? '' : value;
  }) as unknown;
  return unique(
    leavesOf(flat)
      .filter(([path]) => path)
      .map(([path, value]) => `${path}=${String(value)}`),
  );
}
