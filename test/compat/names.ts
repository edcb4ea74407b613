// What the containers of services on several shared networks find by name.

import { docker, type Row } from './row.ts';

/** Prints the network of each address that a name leads to, as a container on all of the networks finds it. */
const found = (name: string, until: RegExp): Row => ({
  cli: [
    'exec',
    '{asks}',
    'sh',
    '-c',
    `nslookup ${name} | sed -n '/^Name/,$ s/^Address.*[: ]\\(10\\.7[0-9]\\)\\..*/\\1/p'`,
  ],
  until,
});

// the CLI watches a new service for its monitor period
const shared = '--update-monitor 500ms --network front --network back --network a-inner';

export const names: readonly Row[] = [
  docker('network create --driver overlay --subnet 10.71.0.0/24 front'),
  docker('network create --driver overlay --subnet 10.72.0.0/24 back'),
  docker('network create --driver overlay --subnet 10.73.0.0/24 --internal a-inner'),
  docker(`service create --quiet --name two --replicas 2 ${shared} natswarm-sleep:1`, {
    keep: 'two',
  }),
  docker(
    `service create --quiet --name rr --replicas 2 --endpoint-mode dnsrr ${shared} natswarm-sleep:1`,
    { keep: 'rr' },
  ),
  docker(`service create --quiet --name asks ${shared} natswarm-sleep:1`, { keep: 'service' }),
  docker('ps --quiet --filter name=asks.1', { keep: 'asks' }),
  found('two', /^exit 0\n10.72\n/),
  found('tasks.two', /^exit 0\n10.72\n10.72\n/),
  found('rr', /^exit 0\n10.72\n10.72\n/),
  found('two.front', /^exit 0\n10.71\n/),
  found('tasks.two.a-inner', /^exit 0\n10.73\n10.73\n/),
  docker('service rm two rr asks'),
  docker('network rm front back a-inner'),
];
