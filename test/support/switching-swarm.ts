// An unencrypted swarm that the last release has created, with a database and a web server on h2, and their client on h1.

import type { Daemon } from './daemon.ts';
import { buildDatabase, postgres, postgresBin } from './databases.ts';
import { BASH, type CommandResult, run, until, WEB_1 } from './engine.ts';
import { type Host, type Hosts, startHosts } from './hosts.ts';
import { createOn, untilState } from './images.ts';
import { daemonOf, releasedProgram } from './released-program.ts';
import { latestRelease } from './releases.ts';
import { containerOf, enterNetworkOf, join, said, swarmOfManagers } from './swarm-hosts.ts';

const psql = (target: string): string =>
  `${postgresBin()}/psql ${target} -U postgres -qAt -v ON_ERROR_STOP=1`;
/** Requests and responses both fill several packets. */
const query = `select 'MARKER-query-${'x'.repeat(4_000)}';`;

/** Sends numbered lines, 500 kB/s, until /tmp/end exists. */
const download = String.raw`#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n'
touch /tmp/begun; n=0
until [ -e /tmp/end ]; do printf '%010000d\n' $((n += 1)); usleep 20000; done
echo end`;

export interface Connections {
  /** The outcomes of two PostgreSQL sessions and a download: `ok`, or the error. */
  readonly outcomes: readonly string[];
  /** The longest time without a response to pings between two tasks. */
  readonly pauseMs: number;
}

export class SwitchingSwarm {
  readonly hosts: Hosts;
  readonly manager: Host;
  readonly #released = new Map<Host, Daemon>();

  private constructor(hosts: Hosts) {
    this.hosts = hosts;
    this.manager = hosts.host(1);
    const entry = releasedProgram(latestRelease, hosts.dir);
    for (const host of hosts.all) this.#released.set(host, daemonOf(host, entry));
  }

  /** The first three hosts form the swarm. All run the last release. */
  static async start(count: number): Promise<SwitchingSwarm> {
    const swarm = new SwitchingSwarm(await startHosts(count));
    try {
      await swarm.#deploy();
      return swarm;
    } catch (error) {
      await swarm.hosts.down();
      throw error;
    }
  }

  async #deploy(): Promise<void> {
    const { hosts, manager } = this;
    const server = hosts.host(2);
    await hosts.loadImage();
    await Promise.all(Array.from(this.#released.values(), (daemon) => daemon.start(60_000)));
    await buildDatabase(server.engine, postgres(), 'database:1');
    await swarmOfManagers([manager]);
    await this.mustEncrypt('--off');
    for (const n of [2, 3]) await join(hosts.host(n), manager, 'worker');
    await manager.mustDocker('network', 'create', '--driver=overlay', 'back');
    await createOn(manager, server, 'db', '--network=back', '--publish=5432:5432', 'database:1');
    await createOn(manager, server, 'web', '--network=back', '--publish=8080:80', WEB_1);
    await createOn(manager, manager, 'app', '--network=back', WEB_1);
    for (const name of ['db', 'web', 'app']) await untilState(manager, name, /^Running/);
    await this.untilReachable();
  }

  async upgrade(host: Host): Promise<void> {
    await this.#released.get(host)?.signal('SIGTERM');
    await host.startDaemon();
    await this.#untilRuns(host, false);
  }

  async downgrade(host: Host): Promise<void> {
    await host.stopDaemon();
    await this.#released.get(host)?.start(60_000);
    await this.#untilRuns(host, true);
  }

  #untilRuns({ name }: Host, isReleased: boolean): Promise<void> {
    const format = '--format={{.Status.State}} {{.Description.Engine.EngineVersion}}';
    const runs = async (): Promise<boolean> => {
      const { stdout } = await this.manager.docker('node', 'inspect', format, name);
      return (
        stdout.startsWith('ready') && stdout.includes(latestRelease.slice(0, 7)) === isReleased
      );
    };
    return until(runs, 30_000, `${name} to be ready`);
  }

  encrypt(...flags: readonly string[]): Promise<CommandResult> {
    return this.manager.daemon.natswarm({ timeoutMs: 120_000 }, 'swarm', 'encrypt', ...flags);
  }

  async mustEncrypt(...flags: readonly string[]): Promise<void> {
    const result = await this.encrypt(...flags);
    if (result.code !== 0) throw new Error(said(result));
  }

  /** Runs a script with this machine's programs in the network namespace of the client's task. */
  async #inApp(script: string): Promise<CommandResult> {
    const enter = await enterNetworkOf(this.manager, 'app');
    return run([...enter, ...BASH, script], { timeoutMs: 300_000 });
  }

  async #virtualIpOf(service: string): Promise<string> {
    const id = await this.manager.mustDocker('network', 'inspect', '--format={{.Id}}', 'back');
    const format = `--format={{range .Endpoint.VirtualIPs}}{{if eq .NetworkID "${id}"}}{{.Addr}}{{end}}{{end}}`;
    return (
      (await this.manager.mustDocker('service', 'inspect', format, service)).split('/')[0] ?? ''
    );
  }

  /** Sends a query by the virtual IP and a request through the mesh of `entry`, each with a marker. Resolves with their errors. */
  async sendMarkers(entry: Host = this.hosts.host(3)): Promise<readonly string[]> {
    const db = await this.#virtualIpOf('db');
    const results = await Promise.all([
      this.#inApp(`timeout 5 ${psql(`-h ${db}`)} -c "${query}"`),
      this.hosts.outside(['curl', '-fsSm5', `http://${entry.ip}:8080/?MARKER-mesh-`]),
    ]);
    return results
      .filter(({ code }) => code !== 0)
      .map((result) => `${result.code}: ${said(result)}`);
  }

  async untilReachable(entry?: Host): Promise<void> {
    let errors: readonly string[] = [];
    const respond = async (): Promise<boolean> => {
      errors = await this.sendMarkers(entry);
      return errors.length === 0;
    };
    await until(respond, 15_000, 'responses').catch((cause: unknown) => {
      throw new Error(`the database or the web server is unreachable: ${errors.join()}`, { cause });
    });
  }

  /** Keeps a session by the virtual IP, a session through the mesh and a download through the mesh busy during `work`. */
  async connectionsDuring(work: () => Promise<unknown>): Promise<Connections> {
    const { hosts } = this;
    const [server, entry] = [hosts.host(2), hosts.host(3)];
    const [web, db] = [await containerOf(server, 'web'), await containerOf(server, 'db')];
    const shell = (id: string, ...script: readonly string[]): Promise<string> =>
      server.engine.mustDocker('exec', id, 'sh', '-c', ...script);
    const format = '--format={{.NetworkSettings.Networks.back.IPAddress}}';
    const webAddress = await server.engine.mustDocker('inspect', format, web);
    const end = `${hosts.dir}/end-${Date.now()}`;
    // without a terminal, psql never reconnects
    const session = (host: string): string =>
      `{ until [ -e ${end} ]; do echo "${query}"; sleep 0.05; done; echo "${query}"; } | ${psql(`-h ${host}`)} >/dev/null`;
    const inOrder = `awk '$0 == "end" { done = 1; next } $0 + 0 != NR { exit } END { exit !done }'`;
    await shell(web, 'cd /www/cgi-bin; rm -f /tmp/*; echo "$0" >file; chmod +x file', download);
    const patient = { timeoutMs: 300_000 };
    const dbIp = await this.#virtualIpOf('db');
    const running = Promise.all([
      this.#inApp(session(dbIp)),
      hosts.outside([...BASH, session(entry.ip)], patient),
      hosts.outside([...BASH, `curl -sS ${entry.ip}:8080/cgi-bin/file | ${inOrder}`], patient),
    ]);
    const pings = this.#inApp(
      `busybox ping -i 0.02 ${webAddress} | while read -r _; do echo $EPOCHREALTIME; [ ! -e ${end} ] || break; done`,
    );
    const sessions = 'echo "select count(client_addr) from pg_stat_activity" | /sql';
    const areOpen = async (): Promise<boolean> =>
      (await shell(db, sessions)) === '2' && (await shell(web, 'ls /tmp')) === 'begun';
    try {
      await until(areOpen, 10_000, 'the connections to open');
      await work();
    } finally {
      await Promise.all([hosts.outside(['touch', end]), shell(web, 'touch /tmp/end')]);
    }
    const times = (await pings).stdout.trim().split('\n').map(Number);
    if (times.length < 3) throw new Error(`no pings: ${said(await pings)}`);
    return {
      outcomes: (await running).map((result) => (result.code === 0 ? 'ok' : said(result))),
      pauseMs: 1_000 * Math.max(...times.slice(1).map((time, i) => time - (times[i] ?? 0))),
    };
  }
}
