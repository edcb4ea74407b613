/**
 * Serves one SSH session of a key. It runs as root, so the key's command supplies only values. The stacks and the permissions come from
 * the stored client, and the daemon checks each operation against them.
 */
import { Client } from '../../client/client.ts';
import { isUnavailable, retry } from '../../client/wait.ts';
import { compact } from '../../domain/common/compact.ts';
import {
  type KeyRequest,
  keyRequestIn,
  keyUsageOf,
  UsageError,
  usageExitCode,
} from '../../domain/interface/clients/key-grammar.ts';
import { type KeyStacks, stacksOf } from '../../domain/interface/clients/keys.ts';
import type { ClientSpec } from '../../domain/model/client.ts';
import { exitWithClosedPipe } from '../closed-pipe.ts';
import { Catalog } from '../logs/catalog.ts';
import { printLogs } from '../logs/run.ts';
import type { LogTarget } from '../logs/selection.ts';
import { exitOnBrokenPipe, runAndExit } from '../reporting.ts';
import { runRelease } from './release.ts';
import { statusText } from './status.ts';

/** A session ends if no leader has confirmed its key for this long, because the key may have been revoked, ms. */
const unconfirmedMs = 15_000;
const unconfirmedText =
  'this manager does not respond, or has no leader. A release that has begun continues; "status" on any manager shows its outcome';

/** A key, with the daemon's client. `call` has only the key's permissions. */
interface KeySession {
  readonly name: string;
  readonly stacks: KeyStacks;
  readonly client: Client;
  readonly call: Client['call'];
}

/** Runs `natswarm key-session ID SOCKET`, and exits. */
export async function runKeySession(
  [id = '', socket = '']: readonly string[],
  command: string,
): Promise<void> {
  exitOnBrokenPipe();
  // A pipeline that was cancelled while it waited for its turn must not ship later.
  exitWithClosedPipe();
  const client = new Client({ url: `unix://${socket}`, from: 'authorized_keys' });
  const path = `/natswarm/keys/${encodeURIComponent(id)}`;
  const readKey = (query = ''): Promise<ClientSpec> =>
    retry(() => client.get<ClientSpec>(path + query), {
      limitMs: unconfirmedMs,
      isRetryable: isUnavailable,
    }).catch((cause: unknown) => {
      throw isUnavailable(cause) ? new Error(unconfirmedText, { cause }) : cause;
    });
  const untilRevoked = async (): Promise<never> => {
    for (;;) await readKey('?wait=1');
  };
  const call: Client['call'] = (operation, request) =>
    client.sendRequest('POST', path, { operation, request });

  await runAndExit(async () => {
    const { Name: name, Allow } = await readKey();
    const session = { name, stacks: stacksOf(Allow), client, call };
    const request = requestIn(command, session);
    return request && Promise.race([serve(session, request), untilRevoked()]);
  });
}

/** Parses the key's command. Prints the usage and returns undefined if it is invalid. */
function requestIn(command: string, { name, stacks }: KeySession): KeyRequest | undefined {
  try {
    return keyRequestIn(command, stacks, Date.now());
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`natswarm: ${error.message}\n${keyUsageOf(name, stacks)}\n`);
    process.exitCode = usageExitCode;
    return undefined;
  }
}

async function serve(session: KeySession, request: KeyRequest): Promise<string | undefined> {
  switch (request.verb) {
    case 'help':
      return keyUsageOf(session.name, session.stacks);
    case 'status': {
      const status = await session.call('stack.status', { id: request.stack });
      return request.isJson ? JSON.stringify(status) : statusText(status);
    }
    case 'logs': {
      const { names, sinceMs, tail, follow, isJson: json } = request;
      const since = sinceMs === undefined ? undefined : new Date(sinceMs);
      const catalog = new Catalog(session.client, await logTargetsOf(session, names));
      return printLogs(session.client, catalog, compact({ since, tail, follow, json }));
    }
    case 'ship':
    case 'rollback':
    case 'restart':
      return runRelease({ host: session.client.host, call: session.call }, request);
  }
}

/** Looks the names up among the stacks that the key may view, and among their services. Each target is limited to its stack's label. */
async function logTargetsOf(
  { stacks, call }: KeySession,
  names: readonly string[],
): Promise<readonly LogTarget[]> {
  const viewed = await Promise.all(stacks.view.map((id) => call('stack.status', { id })));
  const services = viewed.flatMap(({ ID, Services }) =>
    Services.map(({ Name }) => ({ stack: ID, service: Name })),
  );
  return names.flatMap((name): readonly LogTarget[] => {
    if (stacks.view.includes(name)) return [{ stack: name }];
    // A name without its stack refers to the stack that the key ships to, if it has one.
    const found = services.filter(
      ({ stack, service }) =>
        service === name || (service === `${stack}_${name}` && stack === (stacks.ship ?? stack)),
    );
    if (found.length > 0) return found;
    throw new Error(
      'this key can view no stack or service of that name; "status" lists the services',
    );
  });
}
