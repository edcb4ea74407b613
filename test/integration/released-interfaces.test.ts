// Whatever a release offered, today's program offers with the same meaning. See test/fixtures/README.md.

import { beforeAll, expect, test } from '@jest/globals';
import { builtEntry } from '../support/daemon.ts';
import { breaksOf, type Facts, recordOf } from '../support/interface/facts.ts';
import { observe } from '../support/interface/observe.ts';
import { releases } from '../support/releases.ts';

/** The deliberate differences, each with its reason. They match `RELEASE SUBJECT: lost FACT`, `… gained FACT` or `… removed`. */
const deliberate: readonly (readonly [RegExp, string])[] = [
  [
    /^(8ddd89b|1506cad) command .*: lost --host default /,
    'the socket is the last choice, after DOCKER_HOST and the Docker context',
  ],
  [
    /^(1506cad|dd4c27b6) json natswarm doctor --json: lost of=/,
    'renamed in 60a07b41; `id` is stable',
  ],
  [
    /^dd4c27b6 compose \S+ \S+: gained deploy.labels.natswarm.restart=unless-done$/,
    'a new service without restart or replicas runs once, as in 60a07b41',
  ],
  [
    /^60a07b41 compose .* \(scaled\): lost deploy.labels.natswarm.restart=unless-done$/,
    'a new service with replicas restarts, as in dd4c27b6',
  ],
  [
    /^dd4c27b6 compose .*: gained deploy.(labels.natswarm.volumes|placement.constraints\[\]=node.id==NODE)/,
    'since 60a07b41, a new service stays with its data',
  ],
  [
    /^dd4c27b6 compose .*: gained labels.natswarm.(groups|no-new-privileges|security-opt|volumes.(from|shared))=/,
    'group_add, security_opt and volumes_from were ignored, and are applied',
  ],
  [
    /^dd4c27b6 compose (storage|volumes-from) web: gained volumes\[\]=read_only:true/,
    'the mounts of volumes_from',
  ],
  [
    /^dd4c27b6 compose (media|vpn) downloads: (gained .*sidecar-of|lost .*start-after)=/,
    'network_mode: service:NAME makes a sidecar, which also starts after that service',
  ],
  [
    /^dd4c27b6 compose (development app|home pihole|kafka kafka): gained (ports\[\]|.*bind-ports)=/,
    'a bound port beside unbound ones was left out, and is published',
  ],
  [
    /^dd4c27b6 compose loopback admin: (gained .*bind-host-ports|lost .*publish.bind)=.*127.0.0.1$/,
    'the earlier label did not restrict a port in host mode',
  ],
  [
    /^\S+ compose .*: gained deploy.labels.natswarm.directories=\./,
    'the project directories of a pinned service are tracked, which restarts nothing',
  ],
  [
    /^\S+ compose .*: gained (healthcheck.start_(period=300s|interval=)|labels.natswarm.tmpfs=)/,
    'a new service gets a start period and its tmpfs options; a deployed one keeps its tasks',
  ],
  [
    /gained deploy\.labels\.compose\.natswarm\.own-name=task$/,
    'The only replica of a new service can bind its own name',
  ],
];

let today: Facts;
const breaksIn = (release: string): readonly string[] =>
  breaksOf(recordOf(release), today).map((line) => `${release} ${line}`);

beforeAll(async () => {
  const subjects = releases.flatMap((release) => Object.keys(recordOf(release)));
  today = await observe(
    builtEntry,
    subjects.flatMap((subject) => /^route (.*)/.exec(subject)?.[1] ?? []),
  );
});

test.each(releases)('nothing that %s offered is removed or has another meaning', (release) => {
  const unexplained = breaksIn(release).filter(
    (line) => !deliberate.some(([pattern]) => pattern.test(line)),
  );
  expect(unexplained).toEqual([]);
});

test('each deliberate difference still exists', () => {
  const all = releases.flatMap(breaksIn);
  expect(deliberate.filter(([pattern]) => !all.some((line) => pattern.test(line)))).toEqual([]);
});

test('a removal, a new requirement and another stack are breaks; a new option is not', () => {
  const released = {
    'route GET /a': [],
    'command a': ['--old', 'requires --old'],
    'compose a': ['image=a'],
  };
  const changed = { 'command a': ['--new', 'requires --new'], 'compose a': ['image=a', 'user=0'] };
  expect(breaksOf(released, changed)).toEqual([
    'route GET /a: removed',
    'command a: lost --old',
    'command a: gained requires --new',
    'compose a: gained user=0',
  ]);
});
