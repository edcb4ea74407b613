import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { Duplex } from 'node:stream';
import { failureOf, startProcess } from '../lib/process.ts';
import { nameserversIn } from '../netplane/dns/resolv-conf.ts';
import { taskPlace, taskSandbox } from '../engine/engine-facts.ts';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Connects to a port of a task of this machine. */
export async function connectToTask(
  engineSocket: string,
  taskId: string,
  port: number,
  signal: AbortSignal,
): Promise<Duplex> {
  const place = await taskPlace(engineSocket, taskId).catch(() => undefined);
  // a task on the network of its node has no address
  if (place === undefined)
    return connectFrom(engineSocket, taskId, { host: 'localhost', port }, signal);
  const socket = connect({ ...place, port, signal });
  await once(socket, 'connect');
  return socket;
}

/**
 * The program that runs in the task's network: Node.js cannot enter one. It connects its input and output with an address, and looks names up
 * where the task does.
 */
const relay = `
const [host, port, ...servers] = process.argv.slice(1);
const { Resolver } = require('node:dns');
const resolver = new Resolver({ timeout: 2000, tries: 2 });
if (servers.length > 0) resolver.setServers(servers);
const lookup = (name, { all }, done) =>
  resolver.resolve4(name, (error, found = []) => {
    if (error) done(new Error('no address of ' + name + ' is known'));
    else if (all) done(null, found.map((address) => ({ address, family: 4 })));
    else done(null, found[0], 4);
  });
const socket = require('node:net').connect({ host, port: Number(port), lookup });
socket.on('error', ({ message }) => {
  process.stderr.write(message);
  process.exit(1);
});
socket.on('connect', () => process.stderr.write('connected'));
process.stdin.pipe(socket).pipe(process.stdout);
`;

/** Connects to an address from the network of a task of this machine. */
export async function connectFrom(
  engineSocket: string,
  taskId: string,
  { host, port }: HostPort,
  signal: AbortSignal,
): Promise<Duplex> {
  const { namespace, resolvConf } = await taskSandbox(engineSocket, taskId);
  const nameservers = nameserversIn(await readFile(resolvConf, 'utf8').catch(() => ''));
  const node = ['nsenter', `--net=${namespace}`, '--', process.execPath, '--eval', relay, '--'];
  const address = [host === 'localhost' ? '127.0.0.1' : host, String(port)];
  const child = startProcess([...node, ...address, ...nameservers], { scope: signal });
  const said = await Promise.race([
    once(child.stderr, 'data').then(String),
    child.ended.then(failureOf),
  ]);
  if (said !== 'connected') throw new Error(said.trim());
  const socket = Duplex.from({ readable: child.stdout, writable: child.stdin });
  // readers and writers receive the error
  return socket.on('error', () => undefined).on('close', () => child.kill('SIGKILL'));
}
