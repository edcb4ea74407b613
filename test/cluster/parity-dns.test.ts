// DNS as containers see it. Services use DNS round-robin, because Swarm's virtual IPs need IPVS, which not every kernel has.

import { afterAll, test as always, beforeAll, expect } from '@jest/globals';
import { SLEEP, WEB_1 } from '../support/engine.ts';
import { dockerOracle, isDocker } from '../support/parity/oracle.ts';
import { install, newInstallation, on, succeeds, untilOn } from '../support/parity/servers.ts';
import { create } from '../support/parity/work.ts';
import { tools } from '../support/real-apps.ts';
import { type SshHost, type SshHosts, startSshHosts } from '../support/ssh-hosts.ts';
import { canRunSystemd } from '../support/systemd-machine.ts';

const test = canRunSystemd ? always : always.skip;
const natswarmTest = isDocker ? always.skip : test;
const expectParity = dockerOracle('dns');
/** Bind mounts stand in for an image with glibc and the host's programs. */
const programs = ['/usr', '/lib', '/lib64', '/srv']
  .map((path) => `--mount type=bind,source=${path},target=${path},readonly`)
  .join(' ');
const dnsmasq =
  '/usr/sbin/dnsmasq --no-daemon --user=root --group=root --conf-file=/dev/null --no-resolv --local=/#/';

let hosts: SshHosts;
let s1: SshHost;
let s2: SshHost;

const containerOf = (name: string): string =>
  `$(docker ps -q --filter label=com.docker.swarm.service.name=${name})`;

async function startService(name: string, rest: string, host = s1): Promise<void> {
  const flags = `--endpoint-mode dnsrr --constraint node.hostname==${host.name} ${programs}`;
  await on(s1, `${create} --name ${name} ${flags} ${rest}`);
  await untilOn(s1, `docker service ps ${name} --format '{{.CurrentState}}' | grep Running`);
}

const addressOf = (name: string, host: SshHost): Promise<string> =>
  on(host, `docker inspect -f '{{.NetworkSettings.Networks.net.IPAddress}}' ${containerOf(name)}`);

/** Returns the names that glibc resolves in a container. `use-vc` makes it use TCP. */
const resolved = (container: string, names: string, options = ''): Promise<string> =>
  on(
    s1,
    `docker exec -e RES_OPTIONS=${options} ${container} sh -c '
      for name in ${names}; do ! /usr/bin/getent ahostsv4 $name >/dev/null || echo $name; done' | xargs`,
  );

const useEngineResolver = (container: string): Promise<boolean> =>
  succeeds(s1, `docker exec ${container} sh -c 'echo nameserver 127.0.0.11 >/etc/resolv.conf'`);

beforeAll(async () => {
  hosts = await startSshHosts(2, true);
  s1 = hosts.host(1);
  s2 = hosts.host(2);
  await install(hosts, newInstallation);
  // The host's own name server takes port 53 on all addresses.
  await on(s1, `systemd-run ${dnsmasq} --host-record=public.test,192.0.2.1`);
  await on(s1, 'docker network create --driver overlay --attachable net');
  await on(s1, 'docker network create --driver overlay --internal closed');
  await startService('web', `--network name=net,alias=www ${WEB_1}`, s2);
  const resolver = `--network net ${SLEEP} ${dnsmasq} --host-record=private.test,192.0.2.2`;
  await Promise.all([startService('near', resolver), startService('far', resolver, s2)]);
});
afterAll(() => hosts?.down());

const names = 'web www tasks.web public.test private.test nobody';

test('127.0.0.11 gives the same answers as resolv.conf, which a task can edit', async () => {
  const first = "sh -c 'nslookup -type=a web 127.0.0.11 && touch /resolved; exec start-sleep'";
  await Promise.all([
    startService('client', `--network net --dns-option ndots:5 ${SLEEP} ${first}`),
    startService('frozen', `--network net --read-only ${SLEEP}`),
    startService('inner', `--network closed ${SLEEP}`),
  ]);
  const client = containerOf('client');
  await useEngineResolver(containerOf('inner'));
  expectParity('engine resolver', {
    byDefault: await resolved(client, names),
    isWritable: await useEngineResolver(client),
    isWritableIfReadOnly: await useEngineResolver(containerOf('frozen')),
    udp: await resolved(client, names),
    tcp: await resolved(client, names, 'use-vc'),
    atFirstInstruction: await succeeds(s1, `docker exec ${client} test -e /resolved`),
    onInternalNetwork: await resolved(containerOf('inner'), `inner ${names}`),
  });
});

test('--dns can name a container on this node or another', async () => {
  const [near, far] = await Promise.all([addressOf('near', s1), addressOf('far', s2)]);
  await Promise.all([
    startService('by-near', `--network net --dns ${near} ${SLEEP}`),
    startService('by-far', `--network net --dns ${far} ${SLEEP}`),
  ]);
  expectParity('container as server', {
    near: await resolved(containerOf('by-near'), names),
    far: await resolved(containerOf('by-far'), names),
    nearByTcp: await resolved(containerOf('by-near'), names, 'use-vc'),
  });
});

test('a standalone container with --dns or ndots has the names of services', async () => {
  const run = `docker run --detach --network net ${programs}`;
  await on(s1, `${run} --name own --dns ${await addressOf('far', s2)} ${SLEEP}`);
  await on(s1, `${run} --name dots --dns-option ndots:1 ${SLEEP}`);
  expectParity('standalone', {
    own: await resolved('own', names),
    dots: await resolved('dots', names),
  });
});

test('a reconnected container keeps its own --dns server', async () => {
  await on(s1, 'docker network disconnect net own; docker network connect net own');
  expectParity('reconnected', { own: await resolved('own', names) });
});

/** Enough lookups to exceed the kernel's rate limit for ICMP errors, each with a timeout of 1 s. */
const quickLookups = (container: string): string =>
  `exec ${container} sh -ec 'for i in $(seq 10); do for way in "" use-vc; do
    RES_OPTIONS=$way timeout 1 /usr/bin/getent ahostsv4 public.test; done; done'`;

test('a disconnected container asks its own --dns server without delay', async () => {
  await on(
    s1,
    `iptables -A INPUT -i br-+ -d ${s1.ip} -j ACCEPT
    docker network create --driver overlay --attachable brief; docker network create plain
    docker run --detach --name moved --network plain --network brief --dns ${s1.ip} ${programs} ${SLEEP}
    docker network disconnect brief moved`,
  );
  await untilOn(s1, 'docker network rm brief');
  const atOnce = await succeeds(s1, `docker ${quickLookups('moved')}`);
  await on(s1, 'docker restart -t 0 moved');
  await untilOn(s1, `docker ${quickLookups('moved')}`);
  expectParity('disconnected', { atOnce });
});

natswarmTest(
  'a container with --dns keeps its external names while the daemon is stopped',
  async () => {
    const engine = 'docker -H unix:///run/docker-engine.sock';
    const lookup = `${engine} exec stays /usr/bin/getent hosts web`;
    await on(s1, `docker run -d --name stays --network net --dns ${s1.ip} ${programs} ${SLEEP}`);
    await on(s1, `${lookup}; systemctl restart natswarm; ${lookup}`);
    await untilOn(s1, 'docker service ls');
    await on(s1, 'systemctl stop natswarm');
    await untilOn(s1, `${engine} ${quickLookups('stays')}`);
    await on(s1, 'systemctl start natswarm');
    await untilOn(s1, `${lookup} && docker service ls`);
    expect(await resolved('stays', names)).toBe('web www tasks.web public.test');
  },
);

natswarmTest("a task cannot keep the host's /run filled through its resolv.conf", async () => {
  const inTask = `docker exec ${containerOf('client')}`;
  for (const fill of ['dd if=/dev/zero bs=1M count=4 of=', '/usr/bin/fallocate -n -l 4M ']) {
    await on(s1, `${inTask} ${fill}/etc/resolv.conf`);
    const trimmed = 'until [ $(stat -c %b /etc/resolv.conf) -le 128 ]; do sleep 0.1; done';
    expect(await succeeds(s1, `${inTask} timeout 5 sh -c '${trimmed}'`)).toBe(true);
  }
});

const richStack = `
services:
  app:
    image: ${SLEEP}
    hostname: 'app-{{.Task.Slot}}'
    user: '1000:1000'
    working_dir: /tmp
    environment: { PLAIN: a b, SERVICE: '{{.Service.Name}}' }
    cap_add: [NET_ADMIN]
    cap_drop: [CHOWN]
    sysctls: { net.core.somaxconn: 777 }
    ulimits: { nofile: 999 }
    extra_hosts: ['legacy:192.0.2.9']
    dns_search: [example.test]
    networks: { default: { aliases: [alias] } }
    volumes: ['data:/data', '/srv:/host:ro', { type: tmpfs, target: /scratch }]
    secrets: [{ source: key, uid: '1000', mode: 0400 }]
    configs: [{ source: settings, target: /etc/settings }]
    deploy: { endpoint_mode: dnsrr, placement: { constraints: [node.hostname==s1] } }
volumes: { data: {} }
secrets: { key: { file: /etc/hostname } }
configs: { settings: { file: /etc/hostname } }`;

const insideScripts = {
  identity: 'id; hostname; pwd; umask',
  environment: 'env | sort',
  mounts: `cut -d" " -f2,4 /proc/mounts | cut -d, -f1 | grep -Ev "^/(proc|sys)/" | sort`,
  files:
    'stat -c "%n %u:%g %a %s" /run/secrets/* /etc/settings; stat -c "%n %u %a" /etc/resolv.conf',
  hosts: 'sed "s/$(hostname -i)/OWN/" /etc/hosts',
  limits:
    'grep -E "^(Cap|Seccomp:|NoNew)" /proc/1/status; ulimit -n; cat /proc/sys/net/core/somaxconn',
  resolver: 'grep -E "^(search|options)" /etc/resolv.conf',
  records: `for name in app alias rich_app tasks.app tasks.rich_app app.rich_default app-1; do
    echo $name $(nslookup -type=a $name. | grep -c "Address: $(hostname -i)$"); done`,
};

test('a task of a rich stack sees the same container as in Swarm', async () => {
  await s1.write('/srv/rich.yml', richStack);
  await on(s1, 'docker stack deploy --detach=false --resolve-image never -c /srv/rich.yml rich');
  const observed: Record<string, readonly string[]> = {};
  for (const [name, script] of Object.entries(insideScripts)) {
    const output = await on(s1, `docker exec ${containerOf('rich_app')} sh -c '${script}'`);
    observed[name] = output.split('\n');
  }
  expectParity('rich stack', observed);
});

const nginxConfig = `daemon off; user root; events {}
http { resolver 127.0.0.11 ipv6=off; server { listen 80; location / { set $to web; proxy_pass http://$to; } } }`;
const haproxyConfig = `resolvers docker
  nameserver dns 127.0.0.11:53
  hold valid 10s
listen site
  mode http
  bind :80
  server-template web- 2 tasks.web:80 check resolvers docker init-addr none
`;

natswarmTest(
  'nginx, HAProxy and glibc fail no request while the daemons restart, behind ufw',
  async () => {
    await on(s1, `ufw allow from ${s2.ip}; ufw allow 22; ufw logging off; ufw --force enable`);
    await s1.write('/srv/nginx.conf', nginxConfig);
    await s1.write('/srv/haproxy.cfg', haproxyConfig);
    const nginx = `mkdir -p /tmp/var/log/nginx /tmp/var/run/nginx /tmp/var/tmp/nginx; exec ${tools}/servers/sbin/nginx -p /tmp -c /srv/nginx.conf`;
    await Promise.all([
      startService('nginx', `--network net ${SLEEP} sh -c '${nginx}'`),
      startService(
        'haproxy',
        `--network net ${SLEEP} /usr/sbin/haproxy -n 100 -f /srv/haproxy.cfg`,
      ),
    ]);
    await s1.write(
      '/srv/visit',
      `repeat() { until [ -e /srv/done ]; do "$@" >/dev/null && echo ok || echo "failed: $*"; sleep 0.1; done; }
    repeat wget -qO- ${await addressOf('nginx', s1)} &
    repeat wget -qO- ${await addressOf('haproxy', s1)} &
    repeat /usr/bin/getent ahosts web &
    repeat /usr/bin/getent ahosts public.test &
    wait`,
    );
    await untilOn(s1, 'docker exec dots wget -qO- nginx haproxy');
    await startService('visitor', `--network net --restart-condition none ${SLEEP} sh /srv/visit`);
    const visitor = await on(s1, `echo ${containerOf('visitor')}`);
    for (const host of [s2, s1, s1]) {
      await on(host, 'systemctl restart natswarm');
      await untilOn(s1, `[ "$(docker node ls --format '{{.Status}}' | uniq)" = Ready ]`);
    }
    await on(s1, `touch /srv/done; docker wait ${visitor}`);
    expect(await on(s1, `docker logs ${visitor} | sort -u`)).toBe('ok');
  },
);

natswarmTest('a lookup does not start a daemon that was stopped', async () => {
  const lookup = `docker -H unix:///run/docker-engine.sock exec dots timeout 3 /usr/bin/getent hosts web`;
  await on(s1, 'systemctl stop natswarm');
  expect(await succeeds(s1, lookup)).toBe(false);
  expect(await on(s1, 'systemctl show --value -p ActiveState natswarm')).toBe('inactive');
  await on(s1, "systemctl stop 'natswarm*.socket'; systemctl start sockets.target natswarm");
  await untilOn(s1, lookup);
});
