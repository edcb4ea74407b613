import { expect, test } from '@jest/globals';
import type { ReadProject } from '../../../../compose/read/compose.ts';
import { childPath, fieldsOf, hasNames } from '../../../../compose/read/fields.ts';
import { withFieldsLabelled } from '../../../../compose/translate/labelled-fields.ts';
import { type ComposeProject, stackFile } from '../../../../compose/translate/stack-file.ts';
import { composeProjects, expectRecorded, recorded } from '../../../support/compose-files.ts';

test.each(composeProjects)('%s: its stack, and a line for each field that is left out', (name) => {
  const { project, values, projectDir } = recorded(name, 'project.json') as ReadProject;
  const labelled = withFieldsLabelled(project, { stack: project.name, services: [] });
  const made = stackFile(labelled, { projectDir, values, filesDir: '/contents' });
  expectRecorded(name, 'stack.json', { ...made, files: Object.fromEntries(made.files) });
});

const stackOf = (project: Partial<ComposeProject>): ReturnType<typeof stackFile> =>
  stackFile({ name: 'one', ...project }, { projectDir: '/srv/one', values: {}, filesDir: '/c' });

test.each<[string, Partial<ComposeProject>, string]>([
  ['no services', {}, 'no services to deploy'],
  [
    'a service that is only built',
    { services: { web: { build: { context: '/srv/one' } } } },
    'service web has no image: set "image", or omit --no-build',
  ],
  [
    'an unknown service that is needed',
    { services: { web: { image: 'a', depends_on: { db: { condition: 'service_started' } } } } },
    'service web depends on db, which is undefined or requires a --profile',
  ],
  [
    'a network with the name that network_mode none gets',
    { services: { web: { image: 'a', network_mode: 'none' } }, networks: { 'web-alone': {} } },
    'the network_mode of service web conflicts with network web-alone: rename that network',
  ],
  [
    'a network with the name that network_mode host gets',
    {
      services: { web: { image: 'a', network_mode: 'host' } },
      networks: { 'network-of-the-node': {} },
    },
    'conflicts with network network-of-the-node',
  ],
])('%s is refused', (_, project, message) => {
  expect(() => stackOf(project)).toThrow(message);
});

test('a field that is not in the table is named', () => {
  const web = { image: 'a', novelty: true, 'x-own': 1 };
  expect(stackOf({ services: { web } })).toMatchObject({
    stack: { services: { web: { image: 'a' } } },
    notes: ['web: novelty: ignored; unknown to this version of natswarm'],
  });
});

test('names in links are aliases, unless they mean several services', () => {
  const [api, web] = [
    ['db1:db', 'cache:store'],
    ['db2:db', 'cache'],
  ];
  const image = 'a';
  const others = { db1: { image }, db2: { image }, cache: { image } };
  const services = { api: { image, links: api }, web: { image, links: web }, ...others };
  const { stack, notes } = stackOf({ services });
  expect(stack['services']).toMatchObject({
    cache: { networks: { default: { aliases: ['store'] } } },
  });
  expect(stack['services']).not.toHaveProperty('db1.networks');
  expect(notes).toEqual([
    'api: links db1:db: ignored because the alias db also refers to another service; connect to db1 instead',
    'web: links db2:db: ignored because the alias db also refers to another service; connect to db2 instead',
  ]);
});

/** Whether the table decides about a field: in a row of its own, or with the object that it belongs to. */
function isDecided(path: string): boolean {
  let place = '';
  for (const name of path.split('.')) {
    if (name === '*' && hasNames(place)) {
      place = childPath(place, '*');
      continue;
    }
    const fields = fieldsOf(place);
    if (fields === undefined) return !hasNames(place);
    const field = fields.get(name);
    if (field !== 'deployed') return field !== undefined;
    place = childPath(place, name);
  }
  return true;
}

test('every field of the compose specification has a row, and every row is a field', () => {
  const { fields } = recorded('.', 'fields.json') as { readonly fields: readonly string[] };
  expect(fields.length).toBeGreaterThan(300);
  expect(fields.filter((path) => !isDecided(path))).toEqual([]);
  const known = new Set(fields);
  const places = ['', ...fields, ...fields.map((path) => `${path}.*`)];
  const rows = places.flatMap((place) =>
    [...(fieldsOf(place)?.keys() ?? [])].map((name) => childPath(place, name)),
  );
  expect(rows.length).toBeGreaterThan(100);
  expect(rows.filter((row) => !known.has(row))).toEqual([]);
});

test.each([{}, { driver: 'overlay' }, { driver: 'bridge' }])(
  'a bridge option that would block outbound traffic is reported as ignored on the network %j',
  (driver) => {
    const option = 'com.docker.network.bridge.enable_ip_masquerade';
    const networks = { back: { ...driver, driver_opts: { [option]: 'false' } } };
    const { notes } = stackOf({ services: { web: { image: 'a' } }, networks });
    expect(notes).toEqual([expect.stringContaining(option)]);
  },
);

test.each([
  ['unless_stopped', true],
  ['Always', true],
  ['on-failure:x', true],
  ['on-failure:-1', true],
  ['on-failure:1.5', true],
  ['on-failure: 3', false],
  ['unless-stopped', false],
  ['on-failure:3', false],
  ['no', false],
])('restart: %s deploys, and warns with the valid values: %s', (restart, warns) => {
  const { notes, ...stack } = stackOf({ services: { web: { image: 'a', restart } } });
  expect(JSON.stringify(stack).includes('restart_policy')).toBe(!warns);
  expect(notes).toEqual(
    warns ? [expect.stringMatching(`restart ${restart}.*"unless-stopped"`)] : [],
  );
});
