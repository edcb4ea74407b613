import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { type AddressInfo, isIPv4 } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readText } from '../../daemon/read-text.ts';
import { findHost } from '../../client/daemon-request.ts';
import { actorLog, createLogger } from '../../daemon/log.ts';
import { DashboardSource } from '../../client/dashboard-source.ts';
import { readPageFiles } from '../../dashboard/server/page-files.ts';
import { createDashboard } from '../../dashboard/server/server.ts';
import { startProcess } from '../../lib/process.ts';

export interface DashboardFlags {
  readonly host?: string;
  readonly write?: true;
  readonly logs: boolean;
  readonly port?: number;
  readonly listen?: ListenAddress;
  readonly name: readonly string[];
  readonly tlsDir?: string;
  readonly tokenFile?: string;
}
export interface ListenAddress {
  readonly address: string;
  readonly port: number;
}

/** The directory of the built dashboard UI, next to the built program. */
const pageDir = fileURLToPath(new URL('../page', import.meta.url));

/**
 * Runs `natswarm dashboard`: starts the web server and prints its URL.
 * @param defaultAddress Where to listen without `--port` or `--listen`. Another port is used if this one is taken.
 */
export async function runDashboard(
  options: DashboardFlags,
  defaultAddress: ListenAddress,
): Promise<void> {
  const { host, write, logs, name, tlsDir, tokenFile, listen } = options;
  if (listen !== undefined && !isLoopback(listen.address) && tlsDir === undefined)
    throw new Error(
      `${listen.address} is reachable from other machines, so the dashboard requires TLS; use --tls-dir`,
    );
  const tls = tlsDir === undefined ? undefined : readTls(tlsDir);
  const token = tokenFile === undefined ? newToken() : readOrCreateToken(tokenFile);
  const server = createDashboard({
    daemon: new DashboardSource(await findHost(host)),
    files: readPageFiles(pageDir),
    token,
    names: [
      ...name,
      ...(listen ? [hostIn(listen.address)] : []),
      ...(tls ? namesIn(tls.cert) : []),
    ],
    mayWrite: write === true,
    hasLogs: logs,
    ...(tls && { tls }),
    log: actorLog(createLogger('warn'), { actor: 'dashboard' }),
  });
  await start(server, options, defaultAddress);
  const at = server.address() as AddressInfo;
  const address = `${tls ? 'https' : 'http'}://${hostIn(at.address)}:${at.port}/#token=${token}`;
  process.stdout.write(`${address}\nThe dashboard is running. Press Ctrl+C to stop it.\n`);
  // If a daemon started this process, it exits with the daemon.
  if (process.connected) process.once('disconnect', () => process.exit());
  else openBrowser(address);
}

const isLoopback = (address: string): boolean =>
  address === 'localhost' || address === '::1' || (isIPv4(address) && address.startsWith('127.'));

const hostIn = (address: string): string => (address.includes(':') ? `[${address}]` : address);

const newToken = (): string => randomBytes(24).toString('base64url');

function readOrCreateToken(file: string): string {
  if (!existsSync(file)) writeFileSync(file, `${newToken()}\n`, { mode: 0o600, flag: 'wx' });
  const token = readText(file).trim();
  if (/^[\w-]{32,}$/.test(token)) return token;
  throw new Error(
    `invalid token in ${file}: expected at least 32 characters; remove the file to generate a new one`,
  );
}

function readTls(dir: string): { readonly cert: string; readonly key: string } {
  const read = (name: string): string => readText(join(dir, name));
  return { cert: read('cert.pem'), key: read('key.pem') };
}

const namesIn = (cert: string): readonly string[] =>
  (new X509Certificate(cert).subjectAltName ?? '')
    .split(', ')
    .map((name) => hostIn(name.replace(/^(?:DNS|IP Address):/, '')));

/** Starts listening. Rejects if an explicitly requested port is taken. If the default port is taken, any free port is used. */
async function start(
  server: Server,
  { listen, port: requestedPort }: DashboardFlags,
  defaultAddress: ListenAddress,
): Promise<void> {
  const tryAt = async ({ address, port: number }: ListenAddress): Promise<void> => {
    server.listen(number, address);
    await once(server, 'listening');
  };
  const wanted = listen ?? {
    ...defaultAddress,
    ...(requestedPort !== undefined && { port: requestedPort }),
  };
  try {
    await tryAt(wanted);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    if (listen !== undefined || requestedPort !== undefined)
      throw new Error(`port ${wanted.port} is in use; choose another one`);
    await tryAt({ ...defaultAddress, port: 0 });
  }
}

/** Opens the URL in a browser if there is a desktop. Otherwise users open the printed URL elsewhere. */
function openBrowser(address: string): void {
  const isMac = process.platform === 'darwin';
  if (!isMac && !process.env['DISPLAY'] && !process.env['WAYLAND_DISPLAY']) return;
  startProcess([isMac ? 'open' : 'xdg-open', address], { stdio: 'ignore', detached: true }).unref();
}
