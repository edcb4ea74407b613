// A node with a stack of its own. Protections are declared for both, and probes observe their effect.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Finding } from '../../../domain/model/finding.ts';
import { builtEntry } from '../daemon.ts';
import { WEB_1 } from '../engine.ts';
import type { Host } from '../hosts.ts';
import { must } from '../hosts/processes.ts';
import type { SiteSwarm } from '../sites.ts';
import { containerOf, said } from '../swarm-hosts.ts';

const ports = { open: 0, mesh: 1, hostMode: 2, filtered: 3, unbound: 4, denied: 5 } as const;
type PortName = keyof typeof ports;

const wget = (address: string): string => `busybox timeout 3 busybox wget -qO- http://${address}/`;

export class Subject {
  readonly swarm: SiteSwarm;
  readonly host: Host;
  readonly stack: string;
  readonly #firstPort: number;

  constructor(swarm: SiteSwarm, host: Host, stack: string, firstPort: number) {
    this.swarm = swarm;
    this.host = host;
    this.stack = stack;
    this.#firstPort = firstPort;
  }

  port(name: PortName): number {
    return this.#firstPort + ports[name];
  }

  /** Deploys the stack with or without the protections of Compose files and labels. */
  async deploy({ isProtected }: { readonly isProtected: boolean }): Promise<void> {
    const protection = (fields: object): object => (isProtected ? fields : {});
    const placement = { constraints: [`node.hostname==${this.host.name}`] };
    const web = { image: WEB_1, restart: 'always', deploy: { placement } };
    const published = (name: PortName): object => ({ published: `${this.port(name)}`, target: 80 });
    const loopback = protection({ host_ip: '127.0.0.1' });
    const services = {
      open: {
        ...web,
        ports: [published('open'), published('filtered'), published('denied')],
        labels: {
          'natswarm.http.host': `${this.stack}.example.org`,
          'natswarm.http.port': '80',
          ...protection({
            'natswarm.http.hsts': 'true',
            'natswarm.http.admin.path': '/admin',
            'natswarm.http.admin.auth': 'users',
            'natswarm.http.office.path': '/office',
            'natswarm.http.office.allow': '192.0.2.0/24',
          }),
        },
      },
      mesh: { ...web, ports: [{ ...published('mesh'), ...loopback }] },
      direct: { ...web, ports: [{ ...published('hostMode'), mode: 'host', ...loopback }] },
      unbound: { ...web, ports: [{ ...published('unbound'), mode: 'host' }] },
      inner: { ...web, ...protection({ networks: ['inner'] }) },
      offline: { ...web, ...protection({ network_mode: 'none' }) },
      placed: { ...web, deploy: { mode: 'global', ...protection({ placement }) } },
      confined: {
        ...web,
        volumes: [{ type: 'volume', source: 'data', target: '/data', read_only: isProtected }],
        secrets: [{ source: 'users', ...protection({ mode: 0o400 }) }],
        ...protection({
          user: '1000',
          cap_drop: ['ALL'],
          security_opt: ['no-new-privileges:true'],
          read_only: true,
          mem_limit: '64m',
          cpus: 0.5,
          pids_limit: 50,
          ulimits: { nofile: 99 },
        }),
      },
    };
    await this.swarm.mustDeploy(this.stack, {
      services,
      networks: { inner: { internal: true } },
      volumes: { data: {} },
      secrets: { users: { external: true } },
    });
  }

  /** Declares the protections of the engine and the firewall. A test host loses them when it boots. */
  async protectHost(pluginSocket: string): Promise<void> {
    const { dir, engine } = this.host;
    const seccomp = {
      defaultAction: 'SCMP_ACT_ALLOW',
      syscalls: [{ names: ['symlink', 'symlinkat'], action: 'SCMP_ACT_ERRNO' }],
    };
    const settings = {
      ip: '127.0.0.1',
      'authorization-plugins': ['guard'],
      'default-network-opts': { bridge: { 'com.docker.network.bridge.enable_icc': 'false' } },
      'default-ulimits': { nofile: { Name: 'nofile', Soft: 999, Hard: 999 } },
      'seccomp-profile': join(dir, 'seccomp.json'),
    };
    await writeFile(join(dir, 'seccomp.json'), JSON.stringify(seccomp));
    await writeFile(join(dir, 'daemon.json'), JSON.stringify(settings));
    const script = `mount --bind ${dir} /etc/docker
      mkdir -p /run/docker/plugins
      ln -s ${pluginSocket} /run/docker/plugins/guard.sock
      nft add table inet restrict
      nft add chain inet restrict ports '{ type filter hook prerouting priority raw; }'
      nft add rule inet restrict ports iifname eth0 tcp dport ${this.port('filtered')} drop
      nft add chain inet restrict forward '{ type filter hook forward priority filter; policy drop; }'
      nft add rule inet restrict forward ct state established,related accept
      nft add rule inet restrict forward 'iifname "ns-*" accept'
      nft add rule inet restrict forward meta l4proto tcp ct original proto-dst ${this.port('denied')} drop
      nft add rule inet restrict forward 'oifname "ns-*" ct status dnat accept'`;
    await must([...engine.enter, 'sh', '-ec', script]);
    await engine.restart();
  }

  /** Whether a script succeeds in a service's container. Rejects if it could not be started. */
  async succeeds(service: string, script: string, user = ''): Promise<boolean> {
    const id = await containerOf(this.host, `${this.stack}_${service}`);
    const shell = ['sh', '-c', `(${script}) >/dev/null; echo $?`];
    return (await this.host.engine.mustDocker('exec', `--user=${user}`, id, ...shell)) === '0';
  }

  /** Returns the address of a service's container, which must be on one network only. */
  async addressOf(service: string): Promise<string> {
    const id = await containerOf(this.host, `${this.stack}_${service}`);
    return this.host.engine.mustDocker('exec', id, 'hostname', '-i');
  }

  /** Whether a service's container gets a page from an address. */
  reaches(service: string, address: string): Promise<boolean> {
    return this.succeeds(service, wget(address));
  }

  /** Whether a client outside the swarm gets a page from a port. Rejects unless the node itself gets one. */
  async isPublic(name: PortName): Promise<boolean> {
    const request = (ip: string): string[] => wget(`${ip}:${this.port(name)}`).split(' ');
    await must([...this.host.engine.enterNetwork, ...request('127.0.0.1')]);
    return (await this.swarm.hosts.outside(request(this.host.ip))).code === 0;
  }

  /** Returns the text of a warning of `natswarm doctor`, or '' if it is absent. Rejects unless the exit code is 0. */
  async warning(id: string): Promise<string> {
    const { socket, stateDir } = this.host.daemon;
    const doctor = ['doctor', '--json', `--host=${socket}`, `--state-dir=${stateDir}`];
    const result = await this.host.exec([process.execPath, builtEntry, ...doctor]);
    if (result.code !== 0) throw new Error(said(result));
    const findings = JSON.parse(result.stdout) as readonly Finding[];
    return findings.find((one) => one.id === id && one.verdict === 'warning')?.said ?? '';
  }
}
