/** A program that natswarm needs on a machine. */
export interface Requirement {
  /** Part of the `id` of its finding in `natswarm doctor`. */
  readonly id: string;
  /** Its name in `natswarm doctor` and the manual. */
  readonly name: string;
  /** The oldest version with which the tests pass. */
  readonly oldest: string;
  /** What to tell the user if the program is missing or too old. */
  readonly todo: string;
}

export const requirements = {
  node: { id: 'node', name: 'Node.js', oldest: '26', todo: 'install Node.js 26 or newer' },
  engine: {
    id: 'docker',
    name: 'Docker Engine',
    oldest: '28',
    todo: 'install Docker Engine 28 or newer',
  },
  natsServer: {
    id: 'nats-server',
    name: 'nats-server',
    // with older versions a manager that was removed and returns keeps its copy of the log
    oldest: '2.15.1',
    todo: 'install nats-server 2.15.1 or newer, or name another one with --nats-server',
  },
  nftables: {
    id: 'nftables',
    name: 'nftables',
    oldest: '1.0.2',
    todo: 'install nftables 1.0.2 or newer',
  },
  iproute2: {
    id: 'iproute2',
    name: 'iproute2',
    oldest: '5.9',
    todo: 'install iproute2 5.9 or newer',
  },
  conntrack: {
    id: 'conntrack',
    name: 'conntrack',
    oldest: '1.4.6',
    todo: 'install conntrack 1.4.6 or newer',
  },
} as const satisfies Readonly<Record<string, Requirement>>;

/** Finds the version in the output of a program: `nats-server: v2.15.1`, `ip utility, iproute2-6.1.0, …`. */
export const versionIn = (text: string): string | undefined =>
  /(?<![0-9.])[0-9]+(?:\.[0-9]+)+/.exec(text)?.[0];

/** Reports whether `version` is older than `than`. It compares number by number, and missing numbers are 0. */
export function isOlder(version: string, than: string): boolean {
  const numbers = version.split('.').map(Number);
  const thanNumbers = than.split('.').map(Number);
  for (let i = 0; i < 3; i++) {
    const number = numbers[i] ?? 0;
    const thanNumber = thanNumbers[i] ?? 0;
    if (number !== thanNumber) return number < thanNumber;
  }
  return false;
}

/** natswarm's own requests to an engine use this minor version of its API: Docker 28.0's. Later ones remove fields. */
export const engineApiMinor = 48;
