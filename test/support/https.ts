// Traefik's image, a web application, and its visitors.

import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request, type RequestOptions } from 'node:https';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { BASH, SLEEP } from './engine.ts';
import type { Host } from './hosts.ts';
import { must } from './hosts/processes.ts';

export const traefik = join(
  process.env['NATSWARM_BIN'] ?? '/usr/local/lib/natswarm/bin',
  '../traefik/bin/traefik',
);
export const TRAEFIK = 'traefik:v3';

/** A shell command that builds the image from the program and the loader that it names. */
export const importTraefik = (docker: string): string =>
  `tar -ch -C ${dirname(traefik)} traefik -C / lib64/ld-linux-x86-64.so.2 | ${docker} import --change 'ENTRYPOINT ["/traefik"]' - ${TRAEFIK}`;

export async function loadTraefik({ engine }: Host): Promise<void> {
  await must([...BASH, importTraefik(`docker -H unix://${engine.socket}`)]);
}

/** Keeps connections alive, echoes on upgraded ones, and exits at once on SIGTERM. */
const app = `process.on('SIGTERM', () => process.exit());
require('http').createServer((req, res) => req.resume().on('end', () =>
  res.end([process.env.NAME, req.url, req.headers['x-forwarded-for']].join(' '))))
.on('upgrade', (req, socket) => {
  socket.write('HTTP/1.1 101 Switching Protocols\\r\\nConnection: Upgrade\\r\\nUpgrade: websocket\\r\\n\\r\\n');
  socket.on('error', () => {}).pipe(socket);
}).listen(process.env.PORT, '0.0.0.0')`;

/** Arguments of `docker service create`. The application runs on this machine's Node.js. */
export const appService = (name: string, ...flags: string[]): string[] => [
  ...'service create --detach --no-resolve-image --env=PORT=80 --health-start-period=1m --health-start-interval=200ms'.split(
    ' ',
  ),
  '--health-cmd=wget -qO- http://127.0.0.1:$PORT',
  `--name=${name}`,
  `--env=NAME=${name}`,
  ...['/lib', '/lib64', dirname(dirname(process.execPath))].map(
    (path) => `--mount=type=bind,src=${path},dst=${path},ro`,
  ),
  ...flags,
  SLEEP,
  process.execPath,
  '-e',
  app,
];

/** Options for a URL on the host with this address. The test's process must be on the hosts' network. */
export function through(ip: string, url: string, rootFile: string): RequestOptions {
  const { host, pathname } = new URL(url);
  return {
    host: ip,
    servername: host,
    path: pathname,
    headers: { host },
    ca: readFileSync(rootFile),
    agent: false,
  };
}

export const withHeaders = (
  target: RequestOptions,
  headers: Record<string, string>,
): RequestOptions => ({ ...target, headers: Object.assign({}, target.headers, headers) });

/** Resolves with the status and the body, or with the error's text. */
export const visit = (options: RequestOptions, limitMs = 20_000): Promise<string> =>
  new Promise<IncomingMessage>((resolve, reject) => {
    request({ method: 'POST', ...options, signal: AbortSignal.timeout(limitMs) }, resolve)
      .on('error', reject)
      .end();
  })
    .then(async (response) => `${response.statusCode} ${await text(response)}`)
    .catch(String);

/** Sends POST requests, which no proxy repeats, on new and on kept connections while the work runs. Returns the distinct results. */
export async function resultsDuring(
  targets: readonly RequestOptions[],
  work: () => Promise<unknown>,
  keepsAlive = true,
): Promise<readonly string[]> {
  const results = new Set<string>();
  const [end, kept] = [new AbortController(), new Agent({ keepAlive: true })];
  const visitors = targets.flatMap((target) =>
    (keepsAlive ? [kept, false] : [false]).map(async (agent) => {
      for (; !end.signal.aborted; await sleep(agent ? 10 : 100))
        results.add((await visit({ ...target, agent })).replace(/ \/.*/, ''));
    }),
  );
  try {
    await work();
  } finally {
    end.abort();
    await Promise.all(visitors);
    kept.destroy();
  }
  return [...results].sort();
}

/**
 * Starts requests while the work runs, however long each takes, and returns how often each result occurred. A late timer catches
 * up, so the rate holds on a busy machine.
 */
export async function resultsAtRate(
  { ca, ...target }: RequestOptions,
  perS: number,
  work: () => Promise<unknown>,
): Promise<Record<string, number>> {
  // Connections for 10 s of held requests. Without a bound, TLS handshakes starve a process that has fallen behind.
  const pool = { keepAlive: true, maxSockets: 10 * perS, maxFreeSockets: 10 * perS };
  const agent = new Agent({ ...pool, secureContext: createSecureContext({ ca }) });
  const visits: Promise<string>[] = [];
  const startedAt = performance.now();
  const timer = setInterval(() => {
    const due = ((performance.now() - startedAt) * perS) / 1_000;
    while (visits.length < due) visits.push(visit({ ...target, agent }, 90_000));
  }, 1_000 / perS);
  try {
    await work();
  } finally {
    clearInterval(timer);
    await Promise.all(visits);
    agent.destroy();
  }
  const counts: Record<string, number> = {};
  for (const whole of await Promise.all(visits)) {
    const result = whole.replace(/ \/.*/s, '');
    counts[result] = (counts[result] ?? 0) + 1;
  }
  return counts;
}
