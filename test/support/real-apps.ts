// Next.js, Gitea and ttyd from deploy/test-tools.sh: their images, their Compose services, and their clients.

import type { IncomingMessage } from 'node:http';
import { request, type RequestOptions } from 'node:https';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Browser, chromium } from 'playwright-core';
import { BASH, SLEEP } from './engine.ts';
import type { Host } from './hosts.ts';
import { must } from './hosts/processes.ts';
import { withHeaders } from './https.ts';
import { projectRoot } from './project-files.ts';

export const tools = dirname(process.env['NATSWARM_BIN'] ?? '/usr/local/lib/natswarm/bin');
const giteaEntrypoint = join(projectRoot, 'test/fixtures/gitea-entrypoint.sh');

interface App {
  /** Dockerfile instructions on top of busybox. */
  readonly instructions: readonly string[];
  /** Bind mounts stand in for the image's layers. */
  readonly files: readonly string[];
}

const apps = {
  nextjs: {
    instructions: [
      'EXPOSE 3000',
      `CMD ["${process.execPath}", "${tools}/nextjs/.next/standalone/server.js"]`,
    ],
    files: [dirname(dirname(process.execPath)), `${tools}/nextjs/.next/standalone`],
  },
  gitea: {
    instructions: [
      'EXPOSE 22 3000',
      `ENV PATH=${tools}/gitea/bin:/bin GITEA_WORK_DIR=/data GITEA_I_AM_BEING_UNSAFE_RUNNING_AS_ROOT=true`,
      `CMD ["${giteaEntrypoint}"]`,
    ],
    files: [`${tools}/gitea`, giteaEntrypoint],
  },
  ttyd: {
    instructions: [
      'EXPOSE 7681',
      `CMD ["${tools}/ttyd/bin/ttyd", "--writable", "-t", "rendererType=dom", "sh"]`,
    ],
    files: [`${tools}/ttyd`],
  },
} satisfies Record<string, App>;

/** The host must have the test images. */
export async function importApps({ engine }: Host): Promise<void> {
  const script = `docker() { command docker -H unix://${engine.socket} "$@"; }
    base=$(docker create ${SLEEP}) && docker export "$base" | docker import "$@" && docker rm "$base"`;
  for (const [name, { instructions }] of Object.entries(apps)) {
    const changes = instructions.map((instruction) => `--change=${instruction}`);
    await must([...BASH, script, 'import', ...changes, '-', `${name}:test`]);
  }
}

/** A Compose service on a worker, with only the host label: no port and no health check. `site` is a name below example.org. */
export const realApp = (name: keyof typeof apps, site: string, ...volumes: string[]): object => ({
  image: `${name}:test`,
  labels: { 'natswarm.http.host': `${site}.example.org` },
  volumes: [
    ...['/lib', '/lib64', ...apps[name].files].map((path) => `${path}:${path}:ro`),
    ...volumes,
  ],
  deploy: { placement: { constraints: ['node.role==worker'] } },
});

/** Resolves with the status and the body. */
export async function postJson(target: RequestOptions, body: object): Promise<string> {
  const options = withHeaders(target, { 'content-type': 'application/json' });
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request({ ...options, method: 'POST' }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body));
  });
  return `${response.statusCode} ${await text(response)}`;
}

/** Resolves with the status of a WebSocket handshake with ttyd, or with the error's text. */
function handshake(target: RequestOptions): Promise<string> {
  const options = withHeaders(target, {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-protocol': 'tty',
    'sec-websocket-key': Buffer.alloc(16).toString('base64'),
  });
  return new Promise((resolve) => {
    const finish = ({ statusCode, socket }: IncomingMessage): void => {
      socket.destroy();
      resolve(String(statusCode));
    };
    request(options, finish)
      .on('upgrade', finish)
      .on('error', (error) => resolve(String(error)))
      .end();
  });
}

/** Opens one WebSocket after the other until the work has settled. Returns the distinct results. */
export async function handshakesDuring(
  target: RequestOptions,
  work: Promise<unknown>,
): Promise<readonly string[]> {
  const results = new Set<string>();
  const settled = Promise.allSettled([work]);
  do results.add(await handshake(target));
  while (!(await Promise.race([settled, sleep(200)])));
  return [...results];
}

/** A Chromium that resolves the sites to this address, and no other name. */
export async function browserAt(ip: string): Promise<Browser> {
  const found = 'command -v chromium-headless-shell || command -v chromium';
  return chromium.launch({
    executablePath: await must([...BASH, found]),
    args: [
      '--disable-gpu',
      '--no-proxy-server',
      `--host-resolver-rules=MAP *.example.org ${ip}, MAP * ~NOTFOUND`,
    ],
  });
}
