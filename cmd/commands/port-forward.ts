import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { Command } from 'commander';
import { requestHost, findHost, messageIn, openRequest } from '../../client/daemon-request.ts';
import { daemonCommand, type DaemonHost } from '../../client/host.ts';
import { userMessage } from '../../client/user-message.ts';
import { pipeStreams } from '../../sockets/pipe.ts';

export function addPortForwardCommand(program: Command): void {
  daemonCommand(
    program,
    'port-forward <TASK> <[ADDRESS:]PORT[:TASKPORT]...>',
    'forward local ports to a task on any node (manager only)',
  )
    .addHelpText(
      'after',
      '\nTASK is SERVICE.SLOT, or SERVICE.NODE_ID for a global service. The port does not need to be published.',
    )
    .action(async (task: string, words: string[], { host }: { readonly host?: string }) => {
      try {
        const mappings = words.map(parsePortMapping);
        const daemon = await findHost(host);
        await requireTask(daemon, task);
        await Promise.all(mappings.map((mapping) => listen(daemon, task, mapping)));
      } catch (error) {
        program.error(`natswarm: ${userMessage(error)}`);
      }
    });
}

interface PortMapping {
  readonly address: string;
  readonly port: number;
  readonly taskPort: number;
}

/** Parses `[ADDRESS:]PORT[:TASKPORT]`. Throws if the argument is invalid. */
export function parsePortMapping(word: string): PortMapping {
  const [, address = '127.0.0.1', port = '', taskPort = port] =
    /^(?:(\d+\.\d+\.\d+\.\d+|\[[\da-f:]+\]):)?(\d+)(?::(\d+))?$/i.exec(word) ?? [];
  const isPort = (number: string): boolean => Number(number) >= 1 && Number(number) <= 65_535;
  if (!isPort(port) || !isPort(taskPort))
    throw new Error(`invalid port "${word}": use PORT, PORT:TASKPORT or ADDRESS:PORT:TASKPORT`);
  return { address: address.replace(/[[\]]/g, ''), port: Number(port), taskPort: Number(taskPort) };
}

const pathOf = (task: string): string => `/natswarm/forward/${encodeURIComponent(task)}`;

/** Rejects if there is no such task, or if it does not run. */
async function requireTask(daemon: DaemonHost, task: string): Promise<void> {
  const { status, body } = await requestHost(daemon, { method: 'POST', path: pathOf(task) });
  // The daemon looks the task up before it rejects a request that lacks the Upgrade header, so status 400 means that the task runs.
  if (status !== 400) throw new Error(messageIn(body));
}

/** Listens on the local port and resolves once it is bound. Connections are forwarded to the task until the process exits. */
async function listen(
  daemon: DaemonHost,
  task: string,
  { address, port, taskPort }: PortMapping,
): Promise<void> {
  const server = createServer({ allowHalfOpen: true }, (client) => {
    connectTask(daemon, task, taskPort).then(
      (socket) => {
        pipeStreams(client, socket);
        pipeStreams(socket, client);
      },
      (error: unknown) => {
        process.stderr.write(`natswarm: ${userMessage(error)}\n`);
        client.destroy();
      },
    );
    client.on('error', () => client.destroy());
  });
  await once(server.listen(port, address), 'listening');
  process.stdout.write(`forwarding ${address}:${port} to port ${taskPort} of ${task}\n`);
}

/** Opens a connection to a task's port through the daemon. Rejects with the daemon's error. */
async function connectTask(daemon: DaemonHost, task: string, port: number): Promise<Socket> {
  const path = `${pathOf(task)}?port=${port}`;
  const headers = { connection: 'Upgrade', upgrade: 'tcp' };
  const response = await openRequest(daemon, { method: 'POST', path, headers });
  if (response.statusCode !== 101) throw new Error(messageIn(await buffer(response)));
  return response.socket;
}
