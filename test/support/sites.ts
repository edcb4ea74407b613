// A swarm with the proxy and Pebble, and stacks of site-app.js.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request, type RequestOptions } from 'node:https';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { ApiDomain } from '../../domain/model/api-domain.ts';
import { SLEEP, until } from './engine.ts';
import { type Host, type HostOptions, type Hosts, startHosts } from './hosts.ts';
import { loadTraefik, through, TRAEFIK, withHeaders } from './https.ts';
import { Pebble } from './pebble.ts';
import { projectRoot } from './project-files.ts';
import { join as joinSwarm, type Role, swarmOfManagers } from './swarm-hosts.ts';
import { mustRun } from './volumes.ts';

const program = readFileSync(join(projectRoot, 'test/support/site-app.js'), 'utf8');

/** A Compose service without a health check. Keys of `http` are labels without their prefix. */
export const siteApp = (
  http: Record<string, string>,
  environment: Record<string, string> = {},
  {
    volumes = [],
    ...fields
  }: { readonly volumes?: readonly string[]; [field: string]: unknown } = {},
): object => ({
  image: SLEEP,
  command: [process.execPath, '-e', program.replaceAll('$', '$$$$')],
  environment: { NAME: 'web', ...environment },
  expose: [3_000],
  labels: Object.fromEntries(
    Object.entries(http).map(([name, value]) => [`natswarm.http.${name}`, value]),
  ),
  volumes: [
    ...['/lib', '/lib64', dirname(dirname(process.execPath))].map((path) => `${path}:${path}:ro`),
    ...volumes,
  ],
  ...fields,
});

/** A project whose only service is `site` below example.org. */
export const siteProject = (site: string, environment = {}, fields = {}, labels = {}): object => ({
  services: { web: siteApp({ host: `${site}.example.org`, ...labels }, environment, fields) },
});
export const startFirst = { deploy: { update_config: { order: 'start-first' } } };

export interface Visit {
  readonly status: number | undefined;
  readonly headers: IncomingMessage['headers'];
  readonly text: string;
}

/** One manager, which runs the proxy, and workers. */
export class SiteSwarm {
  readonly hosts: Hosts;
  readonly manager: Host;
  readonly pebble: Pebble;
  /** Of this machine, on the hosts' network. */
  readonly visitorAddress: string;

  private constructor(hosts: Hosts) {
    this.hosts = hosts;
    this.manager = hosts.host(1);
    this.visitorAddress = hosts.gateway.replace(/\d+$/, '253');
    this.pebble = new Pebble(hosts.dir, hosts.fabric);
  }

  static async create(size: number, options: HostOptions = {}): Promise<SiteSwarm> {
    return new SiteSwarm(await startHosts(size, options));
  }

  /** @param role of the other hosts */
  async start(role: Role = 'worker', { isPlain = false } = {}): Promise<void> {
    const { hosts, manager, pebble } = this;
    await Promise.all([
      hosts.loadImage(),
      hosts.startDaemons(),
      pebble.start(),
      hosts.connectMachine(`nsw${process.pid}`),
      loadTraefik(manager),
    ]);
    await swarmOfManagers([manager]);
    if (isPlain) await manager.daemon.stopEncrypting();
    for (const host of hosts.all.slice(1)) await joinSwarm(host, manager, role);
    await mustRun(manager, 'proxy', 'enable', ...pebble.flags, `--image=${TRAEFIK}`);
  }

  async stop(): Promise<void> {
    this.pebble.stop();
    await this.hosts.down();
  }

  /** Points the project's hostnames at the manager, and runs `natswarm deploy`. */
  async deploy(name: string, project: object, ...flags: string[]) {
    const [dir, text] = [join(this.hosts.dir, name), JSON.stringify(project)];
    mkdirSync(dir, { recursive: true });
    writeFileSync(join(dir, 'compose.yaml'), text);
    for (const host of new Set(text.match(/[\w.]+\.example\.org/g)))
      await this.pebble.resolve(host, this.manager.ip);
    const args = ['-f', join(dir, 'compose.yaml'), '--resolve-image=never', ...flags, name];
    const { code, stdout, stderr } = await this.manager.daemon.natswarm({}, 'deploy', ...args);
    return { code, output: stdout + stderr };
  }

  async mustDeploy(name: string, project: object, ...flags: string[]): Promise<string> {
    const { code, output } = await this.deploy(name, project, ...flags);
    if (code !== 0) throw new Error(output);
    return output;
  }

  /** `site` is a name below example.org. */
  at(site: string, path = '/'): RequestOptions {
    const url = `https://${site}.example.org`;
    return { ...through(this.manager.ip, url, this.pebble.rootFile), path };
  }

  async get(site: string, path = '/', headers: Record<string, string> = {}): Promise<Visit> {
    const target = this.at(site, path);
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(withHeaders(target, headers), resolve).on('error', reject).end();
    });
    const text = String(await buffer(response));
    return { status: response.statusCode, headers: response.headers, text };
  }

  async domain(site: string): Promise<ApiDomain | undefined> {
    const { body } = await this.manager.daemon.api('GET', '/natswarm/proxy/domains');
    return (body as readonly ApiDomain[]).find(({ ID }) => ID === `${site}.example.org`);
  }

  untilLogged(site: string, line: string): Promise<void> {
    const logs = (): Promise<string> => this.manager.mustDocker('service', 'logs', `${site}_web`);
    return until(async () => (await logs()).includes(line), 10_000, line);
  }

  async untilStatus(site: string, status: string, limitMs = 60_000): Promise<ApiDomain> {
    let last: ApiDomain | undefined;
    const isReached = async (): Promise<boolean> =>
      (last = await this.domain(site))?.Status === status;
    await until(isReached, limitMs, status).catch((cause: unknown) => {
      throw new Error(`not ${status}: ${JSON.stringify(last)}`, { cause });
    });
    return last as ApiDomain;
  }
}
