import { setTimeout } from 'node:timers/promises';
import type { Command } from 'commander';
import { nearest } from '../../domain/common/nearest.ts';
import type { JsonSchema } from '../../domain/model/json-schema.ts';
import { shellWord } from '../../domain/common/shell.ts';
import type { Swarm } from '../../sdk/mod.ts';
import { columns } from '../../lib/columns.ts';
import { runAndExit } from '../reporting.ts';
import { bodyFrom } from './body-words.ts';

/** Adds `natswarm send` and `natswarm watch`, which act as a bus client, with the credentials that `natswarm client create` wrote. */
export function addBusCommands(program: Command): void {
  program
    .command('send <DIR> [OPERATION] [FIELD=VALUE...]')
    .description('send a request over the bus, using the client credentials in DIR')
    .addHelpText(
      'after',
      '\nOmit OPERATION to list all operations. Values are strings or JSON, depending on the field.\nUse @FILE to read a value from a file, as in spec=@web.json.',
    )
    .action((dir: string, operation: string | undefined, words: readonly string[]) =>
      runAndExit(() =>
        withSwarm(dir, async (swarm) => {
          const operations = await fetchOperations(swarm);
          return operation === undefined
            ? renderOperations(operations)
            : send(swarm, operations, operation, words);
        }),
      ),
    );
  program
    .command('watch <DIR> <SERVICE>')
    .description('wait for a service to converge; fails if its update is paused or rolled back')
    .action((dir: string, service: string) =>
      runAndExit(() => withSwarm(dir, (swarm) => watch(swarm, service))),
    );
}

/** Timeout for the managers' first response, ms. It is longer than a leader election. */
const connectTimeoutMs = 30_000;

/** Connects as a bus client, runs `act` and disconnects. Rejects if no manager responds; the pending connection then closes on exit. */
export async function withSwarm<T>(dir: string, act: (swarm: Swarm) => Promise<T>): Promise<T> {
  const timeout = setTimeout(connectTimeoutMs).then(() => {
    throw new Error(
      `no manager is responding; run "natswarm client check ${shellWord(dir)}" to diagnose`,
    );
  });
  const swarm = await Promise.race([connect(dir), timeout]);
  try {
    return await act(swarm);
  } finally {
    await swarm.close();
  }
}

async function connect(dir: string): Promise<Swarm> {
  const { Swarm } = await import('../../sdk/mod.ts');
  const swarm = await Swarm.connect(dir);
  await swarm.request('client.self');
  return swarm;
}

interface OperationInfo {
  readonly summary: string;
  readonly payload: JsonSchema;
}
type OperationTable = ReadonlyMap<string, OperationInfo>;

/** Fetches the operations' descriptions from the managers, because newer managers may have operations that this CLI does not know. */
async function fetchOperations(swarm: Swarm): Promise<OperationTable> {
  const { channels } = (await swarm.request('api.describe')) as {
    readonly channels: Readonly<
      Record<string, { readonly messages: { readonly request?: OperationInfo } }>
    >;
  };
  return new Map(
    Object.entries(channels).flatMap(([name, { messages }]) =>
      messages.request ? [[name, messages.request] as const] : [],
    ),
  );
}

const fieldsOf = ({ payload: { properties = {}, required = [] } }: OperationInfo): string =>
  Object.keys(properties)
    .map((name) => (required.includes(name) ? name : `[${name}]`))
    .join(' ');

const renderOperations = (operations: OperationTable): string =>
  columns([
    ['OPERATION', 'FIELDS', ''],
    ...[...operations].map(([name, one]) => [name, fieldsOf(one), one.summary]),
  ]).join('\n');

async function send(
  swarm: Swarm,
  all: OperationTable,
  operation: string,
  words: readonly string[],
): Promise<string> {
  const info = all.get(operation);
  if (info === undefined) {
    const near = nearest(operation, [...all.keys()]);
    throw new Error(
      `unknown operation "${operation}"${near === undefined ? '' : ` (did you mean ${near}?)`}; available operations:\n\n${renderOperations(all)}`,
    );
  }
  const body = bodyFrom(words, info.payload);
  return JSON.stringify(await swarm.request(operation, body), undefined, 2);
}

/** Prints a service's progress until it converges, and resolves with the final line. Rejects if it will not converge by itself. */
async function watch(swarm: Swarm, name: string): Promise<string> {
  const { isSettled, isStopped } = await import('../../sdk/mod.ts');
  let lastLine = '';
  let hasSeenUpdate = false;
  for await (const view of swarm.service(name).follow()) {
    const { running, desired, update = '', reasons, reason } = view;
    const more = [
      update && `update: ${update}`,
      reason === 'restart-loop' && 'restart loop',
      ...reasons,
    ].filter(Boolean);
    const line = [`${name}: ${running}/${desired} tasks running`, ...more].join(', ');
    // A completed rollback is a failure only if this command saw the update. Otherwise, it may be the status of a much earlier one.
    hasSeenUpdate ||= update === 'updating';
    if (isSettled(view) && !(hasSeenUpdate && update === 'rollback_completed')) return line;
    if (isSettled(view)) throw new Error(`${line}: the update failed and was rolled back`);
    if (isStopped(view) || reason === 'failed' || reason === 'stopped')
      throw new Error(`${line}; run "docker service ps ${shellWord(name)}" for details`);
    if (line !== lastLine) process.stdout.write(`${line}\n`);
    lastLine = line;
  }
  throw new Error(`no such service: ${name}`);
}
