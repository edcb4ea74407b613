// What a program's `deploy` makes of the Compose fixtures.

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { run } from '../engine.ts';
import { fixtures } from '../released-program.ts';
import { type Facts, leavesOf, preload, unique } from './facts.ts';

export interface Target {
  readonly entry: string;
  readonly socket: string;
  readonly nodeId: string;
  readonly dir: string;
}

/** Replays what Docker Compose has read of the fixture, and keeps the folder of the file that `docker stack deploy` is given. */
const dockerScript = `#!/bin/sh
[ "$1" != --host ] || shift 2
case "$*" in
  'compose version'*) echo 2.40.0 ;;
  compose*) cat "$TMPDIR/project.json" ;;
  stack*) cp -r "$TMPDIR"/natswarm-deploy-* "$TMPDIR/deployed" ;;
  *) exit 1 ;;
esac
`;

export async function composeFacts({ entry, socket, nodeId, dir }: Target): Promise<Facts> {
  writeFileSync(join(dir, 'docker'), dockerScript, { mode: 0o755 });
  const names = readdirSync(join(fixtures, 'compose')).filter((name) => !name.includes('.'));
  const runs = names.map((name) => prepare(name, dir));
  const program = [process.execPath, '--import', preload, entry];
  await run(
    [
      'env',
      `PATH=${dir}:/usr/bin:/bin`,
      ...program,
      'deploy',
      '--dry-run',
      `--host=unix://${socket}`,
    ],
    { env: { RUNS: JSON.stringify(runs) } },
  );
  return Object.assign({}, ...runs.map((one) => outcomeOf(one, nodeId))) as Facts;
}

interface Run {
  readonly name: string;
  readonly cwd: string;
  readonly tmpDir: string;
}

function prepare(name: string, dir: string): Run {
  const [cwd, tmpDir] = [join(fixtures, 'compose', name), join(dir, `compose-${name}`)];
  const { project, values } = JSON.parse(
    readFileSync(join(cwd, 'project.json'), 'utf8').replaceAll(`/srv/${name}`, cwd),
  ) as { readonly project: object; readonly values: object };
  mkdirSync(tmpDir);
  writeFileSync(join(tmpDir, 'project.json'), JSON.stringify({ ...project, 'x-values': values }));
  return { name, cwd, tmpDir };
}

function outcomeOf({ name, cwd, tmpDir }: Run, nodeId: string): Facts {
  const file = join(tmpDir, 'deployed/stack.json');
  if (!existsSync(file)) {
    const reason = readFileSync(join(tmpDir, 'stderr'), 'utf8').split('natswarm: ').at(-1);
    return { [`compose ${name}`]: [`refused: ${reason}`] };
  }
  const { services, ...shared } = JSON.parse(
    readFileSync(file, 'utf8').replaceAll(cwd, '.').replaceAll(nodeId, 'NODE'),
    // the order of a command's words matters, and inline contents are in temporary files
    (key, value: unknown) => {
      if (['command', 'entrypoint', 'test'].includes(key) && Array.isArray(value))
        return JSON.stringify(value);
      if (typeof value !== 'string' || !value.startsWith(tmpDir)) return value;
      return readFileSync(join(tmpDir, 'deployed', basename(value)), 'utf8');
    },
  ) as { readonly services: Readonly<Record<string, object>> };
  const ofServices = Object.entries(services).map(([service, spec]) => {
    const settings = settingsOf(spec);
    // it decides whether a service without `restart` restarts
    const isScaled = settings.some((one) => /^deploy\.(replicas=|mode=global)/.test(one));
    return [`compose ${name} ${service}${isScaled ? ' (scaled)' : ''}`, settings] as const;
  });
  return { [`compose ${name}`]: settingsOf(shared), ...Object.fromEntries(ofServices) };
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
