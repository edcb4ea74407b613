import type { Command } from 'commander';

/** One example per command, in the groups and order of `natswarm --help`. */
export const examples: Readonly<Record<string, readonly string[]>> = {
  Deploy: [
    'deploy -f compose.yaml shop',
    'deploy shop --images-from staging',
    'plan -c stack.yml shop',
    'release ls shop',
    'release diff shop 41 42',
    'release rollback shop 41',
    'stack rm shop-pr1 --volumes',
    'secret update db_password password.txt',
    'config update nginx_conf nginx.conf',
    'proxy enable --email ADDRESS',
    'proxy ls',
    'proxy retry shop.example.org',
    'proxy disable',
    'registry login ghcr.io --username ci --password-stdin < token.txt',
    'registry ls',
    'registry logout ghcr.io',
    'image ls',
    'image push shop-web:1',
    'image prune --force',
  ],
  'Monitor and troubleshoot': [
    'dashboard',
    'top',
    'logs shop --since 2h',
    'doctor',
    'alert add ops --secret ops-url',
    'alert test ops',
    'alert ls',
    'alert silence 2h',
    'alert rm ops',
    'audit --since 2d --service web',
    'port-forward web.1 8080:80',
    'run -it shop_web sh',
    'tree --cluster',
  ],
  'Manage data': [
    'recovery enable --secret restic --output recovery.json',
    'recovery status',
    'recovery backup',
    'recovery restore recovery.json root@server1 root@server2',
    'recovery disable',
    'volume ls shop_',
    'volume move shop_data --to node2',
    'volume backup shop_data --secret restic --schedule @daily',
    'volume verify shop_data',
    'volume snapshots shop_data',
    'volume restore shop_data --to node2',
    'volume export shop_data > data.tar',
    'volume import shop_data --to node2 < data.tar',
    'volume cancel shop_data',
    'volume adopt shop_data --node node2',
    'volume release shop_data',
    'volume prune shop_data',
    'backup swarm.backup --key-file backup.key',
    'restore swarm.backup --key-file backup.key',
  ],
  'Manage the cluster': [
    'node add root@server1 --init',
    'node upgrade',
    'node df',
    'node reboot --all',
    'node retire server3',
    'rebalance --dry-run',
    'swarm encrypt',
    'swarm label env=production',
    'api-certificates ./certs --address manager1.example.com',
    'follow',
  ],
  'Automate over the bus': [
    'client create scaler ./scaler --allow read service.scale:web',
    'client create shop-ci ./key --ssh --allow ship:shop',
    'client authorize',
    'client renew ./deployer',
    'client check ./deployer',
    'client ls --format json',
    'client inspect deployer',
    'client rm-consumer deployer tickets',
    'client rm deployer',
    'send ./deployer service.scale id=web replicas=5',
    'watch ./deployer web',
    'events --since 2h',
  ],
  'Set up': [
    'daemon --metrics-addr 127.0.0.1:9323',
    'migrate plan',
    'migrate export ./export',
    'migrate switch ./export',
    'migrate import ./export',
    'install --take-socket',
    'hold-socket',
    'uninstall',
    'version',
  ],
};

const lines = Object.entries(examples).flatMap(([group, all]) =>
  all.map((example) => ({ group, line: `natswarm ${example}` })),
);

export const fullName = (command: Command): string =>
  command.parent === null ? command.name() : `${fullName(command.parent)} ${command.name()}`;

const rank = (command: Command): number =>
  lines.findIndex(({ line }) => `${line} `.startsWith(`${fullName(command)} `));

/** Groups the commands by task, and adds their examples. */
export function organizeHelp(parent: Command): void {
  // commander lists commands and groups in the order of this array
  for (const command of (parent.commands as Command[]).sort((a, b) => rank(a) - rank(b))) {
    const example = lines[rank(command)];
    if (example === undefined) continue;
    if (parent.parent === null) command.helpGroup(`${example.group}:`);
    command.addHelpText('after', `\nExample:\n  ${example.line}`);
    organizeHelp(command);
  }
}
