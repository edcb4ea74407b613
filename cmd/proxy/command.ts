import type { Command } from 'commander';
import { daemonCommand } from '../../client/host.ts';
import { formatOption } from '../docker-compat.ts';
import { runAndExit } from '../reporting.ts';
import type { ProxyOptions } from './run.ts';

const load = () => import('./run.ts');

export function addProxyCommands(program: Command): void {
  const proxy = program
    .command('proxy')
    .description('serve services over HTTPS, with automatic certificates');
  daemonCommand(proxy, 'enable', 'start the proxy on ports 80 and 443, or change its settings')
    .option(
      '--email <ADDRESS>',
      'contact for the certificate authority, whose terms of service you accept',
    )
    .option('--acme-directory <URL>', 'ACME server (default: Let’s Encrypt)')
    .option('--acme-ca <FILE>', 'root certificate of a private ACME server')
    .option('--image <IMAGE>', 'Traefik image (default: traefik:v3.7)')
    .option(
      '--constraint <EXPRESSION...>',
      'nodes that run the proxy (default: node.role==manager)',
    )
    .option(
      '--label <KEY=VALUE...>',
      'labels for its published ports, such as natswarm.publish.bind=eth1',
    )
    .option(
      '--trusted-proxy <CIDR...>',
      'load balancers whose X-Forwarded headers are trusted, or "none"',
    )
    .option('--health-path <PATH>', 'path that responds with 200 to load balancers, or "none"')
    .option('--access-log', 'log each request in the proxy’s service log')
    .option('--no-access-log', 'stop logging requests')
    .option('--read-timeout <DURATION>', 'limit for reading a request with its body (default: 10m)')
    .option('--write-timeout <DURATION>', 'limit for writing a response (default: 0, none)')
    .option('--idle-timeout <DURATION>', 'limit for an idle client connection (default: 3m)')
    .option('-d, --detach', 'do not wait until the proxy runs')
    .action((options: ProxyOptions) => runAndExit(async () => (await load()).enable(options)));
  daemonCommand(proxy, 'ls', 'list domains with their services, expiry and observed status')
    .addOption(formatOption())
    .action((options: ProxyOptions) => runAndExit(async () => (await load()).list(options)));
  daemonCommand(proxy, 'retry <DOMAIN>', 'repeat a failed certificate order now').action(
    (domain: string, options: ProxyOptions) =>
      runAndExit(async () => (await load()).retryOrder(domain, options)),
  );
  daemonCommand(proxy, 'disable', 'stop the proxy; settings and certificates are kept')
    .option('-f, --force', 'do not prompt for confirmation')
    .action((options: ProxyOptions) => runAndExit(async () => (await load()).disable(options)));
}
