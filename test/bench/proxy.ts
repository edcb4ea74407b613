import { writeFileSync } from 'node:fs';
import type { RequestOptions } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLEEP, until } from '../support/engine.ts';
import { type Host, startHosts } from '../support/hosts.ts';
import { must } from '../support/hosts/processes.ts';
import { appService, loadTraefik, through, TRAEFIK, visit } from '../support/https.ts';
import { selfSigned } from '../support/pebble.ts';
import { containerOf, swarmOfManagers } from '../support/swarm-hosts.ts';
import { range } from '../support/tier.ts';
import { mustRun } from '../support/volumes.ts';
import { median } from './statistics.ts';
import { cpuMs } from './swarm/cluster.ts';

/** Many short rounds in changing order, because a machine's speed drifts. */
const rounds = 31;
const routes = 1_000;

/**
 * The HTTPS proxy, alternating with a hand-configured Traefik in front of the same service (needs wrk). Then the time from
 * `docker service update` until a changed route is live, among 1,000 services with a route and a certificate each, and the
 * CPU time that the daemon and the proxy then use at rest, over one cycle of their checks.
 */
export async function bench(progress: (line: string) => void): Promise<Record<string, number>> {
  const hosts = await startHosts(1);
  try {
    const host = hosts.host(1);
    await Promise.all([
      hosts.loadImage(),
      hosts.startDaemons(),
      loadTraefik(host),
      hosts.connectMachine(`nsb${process.pid}`),
    ]);
    await swarmOfManagers([host]);
    await mustRun(
      host,
      'proxy',
      'enable',
      '--email=ops@example.org',
      '--acme-directory=https://ca.invalid/',
      `--image=${TRAEFIK}`,
    );
    const labels = Object.entries(await siteLabels(host, 'shop')).map(
      (pair) => `--label=${pair.join('=')}`,
    );
    await host.mustDocker('network', 'create', '--driver=overlay', 'front');
    await host.mustDocker(...appService('shop', '--network=front', ...labels));
    await startByHand(host);
    for (const port of [443, 8_443]) await untilStatus({ ...siteAt(host, 'shop'), port }, 200);
    const ratios: number[] = [];
    for (const round of range(0, rounds)) {
      const rates = new Map<number, number>();
      for (const port of round % 2 ? [443, 8_443] : [8_443, 443])
        rates.set(port, await requestsPerS(host, port));
      const [own = 0, byHand = 0] = [rates.get(443), rates.get(8_443)];
      progress(`${own} requests/s, by hand ${byHand}`);
      ratios.push(own / byHand);
    }
    const throughput = {
      throughputRatio: median(ratios),
      lowestRatio: Math.min(...ratios),
      highestRatio: Math.max(...ratios),
    };
    if (process.env['PROXY_STEPS'] === 'throughput') return throughput;
    const idleOne = await idlePercent(host, 30_000);
    progress(`creating ${routes} routes`);
    const changes = await changeTimes(host);
    return {
      ...throughput,
      changeMs: median(changes),
      slowestChangeMs: Math.max(...changes),
      idleOnePercent: idleOne,
      idleAllPercent: await idlePercent(host, 300_000),
    };
  } finally {
    await hosts.down();
  }
}

const siteAt = ({ ip, dir }: Host, name: string, path = '/'): RequestOptions =>
  through(ip, `https://${name}.example.org${path}`, `${dir}/${name}.crt`);

const untilStatus = (target: RequestOptions, status: number): Promise<void> =>
  until(
    async () => (await visit(target)).startsWith(`${status}`),
    120_000,
    `${target.servername}${target.path}`,
  );

/** Of one core. */
async function idlePercent(host: Host, ms: number): Promise<number> {
  const isSettled = async () => !(await mustRun(host, 'proxy', 'ls')).includes('pending');
  await until(isSettled, 300_000, 'the first checks');
  const proxy = await containerOf(host, 'natswarm-proxy');
  const pid = await host.engine.mustDocker('inspect', '--format={{.State.Pid}}', proxy);
  const used = (): number => cpuMs(host.pid('daemon')) + cpuMs(Number(pid));
  const before = used();
  await sleep(ms);
  return (100 * (used() - before)) / ms;
}

async function siteLabels({ dir, daemon }: Host, Name: string): Promise<Record<string, string>> {
  const { cert, key } = await selfSigned(dir, Name, `DNS:${Name}.example.org`);
  // as long as a public CA's chain
  await daemon.api('POST', '/secrets/create', { Name, Data: btoa(cert.repeat(5) + key) });
  return { 'natswarm.http.host': `${Name}.example.org`, 'natswarm.http.certificate': Name };
}

async function startByHand(host: Host): Promise<void> {
  const http = {
    routers: { shop: { rule: 'Host(`shop.example.org`)', service: 'shop', tls: {} } },
    services: { shop: { loadBalancer: { servers: [{ url: 'http://shop' }] } } },
  };
  writeFileSync(
    `${host.dir}/hand.yml`,
    JSON.stringify({
      http,
      tls: { certificates: [{ certFile: '/c/shop.crt', keyFile: '/c/shop.key' }] },
    }),
  );
  await host.mustDocker(
    ...`service create --detach --no-resolve-image --network=front --publish=mode=host,published=8443,target=443 --mount=type=bind,src=${host.dir},dst=/c`.split(
      ' ',
    ),
    ...`${TRAEFIK} --entrypoints.https.address=:443 --providers.file.filename=/c/hand.yml --providers.file.watch=false --global.checknewversion=false`.split(
      ' ',
    ),
  );
}

async function requestsPerS({ ip }: Host, port: number): Promise<number> {
  const output = await must([
    'wrk',
    '-t1',
    '-c32',
    '-d2s',
    '-H',
    'Host: shop.example.org',
    `https://${ip}:${port}/`,
  ]);
  if (/Non-2xx|Socket errors/.test(output)) throw new Error(output);
  return Number(/Requests\/sec:\s*(\d+)/.exec(output)?.[1]);
}

async function changeTimes(host: Host): Promise<readonly number[]> {
  for (const n of range(1, routes)) {
    const spec = {
      Name: `s${n}`,
      Labels: await siteLabels(host, `s${n}`),
      Mode: { Replicated: { Replicas: 0 } },
      TaskTemplate: { ContainerSpec: { Image: SLEEP } },
    };
    await host.daemon.api('POST', '/services/create', spec);
  }
  await untilStatus(siteAt(host, `s${routes - 1}`), 503);
  const times: number[] = [];
  for (const n of range(0, 11)) {
    const began = performance.now();
    await host.mustDocker(
      'service',
      'update',
      '--detach',
      `--label-add=natswarm.http.path=/v${n}`,
      'shop',
    );
    await untilStatus(siteAt(host, 'shop', `/v${n}`), 200);
    times.push(performance.now() - began);
  }
  // the first path was below the route before it
  return times.slice(1);
}
