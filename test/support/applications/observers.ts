// Records what a swarm does without querying natswarm: its alerts at a webhook, and its containers by the engine's events.

import { once } from 'node:events';
import { createServer, get, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import type { Host } from '../hosts.ts';
import type { SiteSwarm } from '../sites.ts';
import { mustRun } from '../volumes.ts';

interface AlertMessage {
  readonly status: string;
  readonly alerts: readonly {
    readonly id: string;
    readonly kind: string;
    readonly title: string;
    readonly text: string;
  }[];
}

export interface Alert {
  readonly kind: string;
  readonly text: string;
}

/** By ID, because a message may be sent twice. The map grows until the signal is aborted. */
export async function recordAlerts(
  { manager, visitorAddress }: SiteSwarm,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Alert>> {
  const fired = new Map<string, Alert>();
  const server = createServer((request, response) => {
    let body = '';
    request.setEncoding('utf8').on('data', (chunk: string) => (body += chunk));
    request.on('end', () => {
      const { status, alerts } = JSON.parse(body) as AlertMessage;
      if (status === 'firing')
        for (const { id, kind, title, text } of alerts)
          fired.set(id, { kind, text: `${title}: ${text}` });
      response.end();
    });
  });
  await once(server.listen({ host: visitorAddress, port: 0, signal }), 'listening');
  const { port } = server.address() as AddressInfo;
  const input = `URL=http://${visitorAddress}:${port}/\nSIGNING_KEY=${'k'.repeat(16)}`;
  await manager.daemon.dockerWith({ input }, 'secret', 'create', 'hook', '-');
  await mustRun(manager, 'alert', 'add', 'hook', '--secret=hook');
  // An empty map means nothing unless messages arrive.
  await mustRun(manager, 'alert', 'test', 'hook');
  return fired;
}

export interface Container {
  readonly service: string;
  /** Its label `version`. */
  readonly version: string;
  readonly exitCode: string | undefined;
}

interface EngineEvent {
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

/** By ID, in the order of their starts. The map grows until the signal is aborted. */
export async function recordContainers(
  { engine }: Host,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Container>> {
  const containers = new Map<string, Container>();
  const filters = JSON.stringify({ type: ['container'], event: ['start', 'die'] });
  const path = `/events?filters=${encodeURIComponent(filters)}`;
  const input = await new Promise<IncomingMessage>((resolve, reject) => {
    get({ socketPath: engine.socket, path, signal }, resolve).on('error', reject);
  });
  createInterface({ input, signal }).on('line', (line) => {
    const { ID, Attributes } = (JSON.parse(line) as EngineEvent).Actor;
    const { 'com.docker.swarm.service.name': service = '', version = '', exitCode } = Attributes;
    containers.set(ID, { service, version, exitCode });
  });
  return containers;
}
