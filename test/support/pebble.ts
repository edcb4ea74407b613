// Let's Encrypt's test CA and its DNS server, on the test hosts' network.

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from './engine.ts';
import type { Fabric } from './hosts/fabric.ts';
import { shellIn } from './volumes.ts';

/** Writes NAME.crt and NAME.key, and returns their contents. */
export async function selfSigned(
  dir: string,
  name: string,
  altName: string,
  days = 30,
): Promise<{ cert: string; key: string }> {
  await shellIn(
    dir,
    `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days ${days} -subj /CN=${name} -addext 'subjectAltName=${altName}' -keyout ${name}.key -out ${name}.crt`,
  );
  const read = (ending: string): string => readFileSync(join(dir, `${name}.${ending}`), 'utf8');
  return { cert: read('crt'), key: read('key') };
}

export class Pebble {
  /** Of `natswarm proxy enable`. */
  readonly flags: readonly string[];
  /** The root of the issued certificates. */
  readonly rootFile: string;
  log = '';
  readonly #dir: string;
  readonly #fabric: Fabric;
  readonly #children = new Map<string, ChildProcess>();

  constructor(dir: string, fabric: Fabric) {
    const { gateway } = fabric;
    this.#dir = dir;
    this.#fabric = fabric;
    this.flags = [
      '--email=ops@example.org',
      `--acme-directory=https://${gateway}:14000/dir`,
      `--acme-ca=${dir}/pebble.crt`,
    ];
    this.rootFile = join(dir, 'root.pem');
  }

  async start(lifetimeS = 90 * 86_400): Promise<void> {
    const [dir, { gateway }] = [this.#dir, this.#fabric];
    await selfSigned(dir, 'pebble', `IP:${gateway}`);
    const pebble = {
      listenAddress: ':14000',
      managementListenAddress: ':15000',
      certificate: `${dir}/pebble.crt`,
      privateKey: `${dir}/pebble.key`,
      httpPort: 80,
      tlsPort: 443,
      certificateValidityPeriod: lifetimeS,
    };
    writeFileSync(join(dir, 'pebble.json'), JSON.stringify({ pebble }));
    this.#spawn(
      'pebble-challtestsrv',
      '-defaultIPv4=',
      '-defaultIPv6=',
      '-http01=',
      '-https01=',
      '-tlsalpn01=',
    );
    this.#spawn('pebble', `-config=${dir}/pebble.json`, '-dnsserver=127.0.0.1:8053');
    await this.#curl(
      '--cacert',
      pebble.certificate,
      '-o',
      this.rootFile,
      `https://${gateway}:15000/roots/0`,
    );
  }

  /** Sets the A record of a hostname. */
  async resolve(host: string, address: string): Promise<void> {
    for (const verb of ['clear', 'add'])
      await this.#curl(
        '-d',
        JSON.stringify({ host, addresses: [address] }),
        `http://127.0.0.1:8055/${verb}-a`,
      );
  }

  /** While DNS is stopped, orders wait in their validation. */
  signalDns(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#children.get('pebble-challtestsrv')?.kill(signal);
  }

  stop(): void {
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }

  #curl(...args: string[]): Promise<void> {
    return until(
      async () => (await this.#fabric.exec(['curl', '-sf', ...args])).code === 0,
      10_000,
      'Pebble',
    );
  }

  #spawn(program: string, ...args: string[]): void {
    const child = spawn(
      'nsenter',
      [...this.#fabric.enter.slice(1), 'setpriv', '--pdeathsig=KILL', program, ...args],
      {
        env: { PATH: process.env['PATH'], PEBBLE_VA_NOSLEEP: '1' },
        stdio: ['ignore', 'pipe', 'ignore'],
      },
    );
    child.stdout.on('data', (data: Buffer) => (this.log += String(data)));
    this.#children.set(program, child);
  }
}
