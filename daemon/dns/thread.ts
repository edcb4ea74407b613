/** The program of the name server's thread. */
import {
  type MessagePort,
  parentPort,
  receiveMessageOnPort,
  workerData,
} from 'node:worker_threads';
import { errorText } from '../../domain/common/errors.ts';
import type { TableChange } from '../../domain/model/network-rows.ts';
import { ClusterNames } from '../../domain/orchestration/network/names.ts';
import type { Report } from '../../lib/report.ts';
import { nameSource } from '../../netplane/dns/resolv-conf.ts';
import type { ResolvDirs } from '../../netplane/dns/resolv-files.ts';
import { DnsResponder, type HeldSockets } from '../../netplane/dns/responder.ts';

export interface ThreadData extends Required<ResolvDirs> {
  /** The DNS sockets that systemd holds open across restarts of the daemon, if any. */
  readonly held: HeldSockets | undefined;
  /** The network tables that the previous daemon saved. Names are resolved from them until updates arrive. */
  readonly tables: readonly TableChange[];
}

export interface ThreadCall {
  readonly method: 'listen' | 'close' | 'drain';
  readonly address: string;
  /** Receives the error's text, or undefined on success. */
  readonly replyTo: MessagePort;
}

export type ThreadMessage =
  { readonly apply: TableChange } | { readonly forget: string } | ThreadCall;

const daemon = parentPort as MessagePort;
const { resolvDir, standaloneDir, held, tables } = workerData as ThreadData;
const names = new ClusterNames();
const source = nameSource(names, resolvDir, Math.random, '/etc/resolv.conf', standaloneDir);
const report: Report = (...line) => daemon.postMessage(line);
const responder = new DnsResponder({ names: { ...source, resolve }, random: Math.random, report });

function handle(message: ThreadMessage): void {
  if ('apply' in message) return names.apply(message.apply);
  if ('forget' in message) return names.forget(message.forget);
  const { method, address, replyTo } = message;
  responder[method](address).then(
    () => replyTo.postMessage(undefined),
    (error: unknown) => replyTo.postMessage(errorText(error)),
  );
}

/** Resolves a name after applying all queued messages. The daemon confirms a table once it is sent here, so no query may overtake it. */
function resolve(client: string, name: string): ReturnType<typeof source.resolve> {
  for (let next = receiveMessageOnPort(daemon); next; next = receiveMessageOnPort(daemon))
    handle(next.message as ThreadMessage);
  return source.resolve(client, name);
}

for (const table of tables) names.apply(table);
if (held !== undefined) responder.serveHeld(held);
daemon.on('message', handle);
