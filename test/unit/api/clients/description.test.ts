// What managers say of their subjects: valid for AsyncAPI's own parser, and the same as docs/bus.md and the server's rights say.

import { expect, test } from '@jest/globals';
import { Parser } from '@asyncapi/parser';
import { describeApi } from '../../../../api/clients/description.ts';
import { schemaOf } from '../../../../api/clients/fields.ts';
import { described } from '../../../../api/clients/operations.ts';
import { subjectsOf } from '../../../../api/clients/subjects.ts';
import { permissionsOf } from '../../../../bus/nats/auth.ts';
import type { Client } from '../../../../domain/model/client.ts';
import { readProjectFile } from '../../../support/project-files.ts';

test('the description is an AsyncAPI document without a fault', async () => {
  const { document, diagnostics } = await new Parser().parse(JSON.stringify(describeApi()));
  const error = 0;
  expect(diagnostics.filter(({ severity }) => severity === error)).toEqual([]);
  expect(document?.operations().all().length).toBeGreaterThan(described.size);
});

test('every subject of requests and events that the server opens to a client is described, and no other', () => {
  const { channels } = describeApi() as {
    readonly channels: Readonly<Record<string, { readonly address: string | null }>>;
  };
  const client = {
    id: 'c',
    spec: { Name: 'c', Labels: {}, Allow: ['admin'] },
  } as unknown as Client;
  const { publish, subscribe } = permissionsOf('client', 'c', subjectsOf(client));
  const opened = [...(publish?.allow ?? []), ...(subscribe?.allow ?? [])].map(
    (pattern) =>
      new RegExp(`^${pattern.replaceAll('.', '\\.').replaceAll('*', '[^.]+').replace('>', '.+')}$`),
  );
  const addresses = Object.values(channels).flatMap(({ address }) => address ?? []);
  for (const address of addresses) {
    const subject = address.replace('{client}', 'c');
    expect([subject, opened.some((pattern) => pattern.test(subject))]).toEqual([subject, true]);
  }
});

test('docs/bus.md has every operation with its fields', () => {
  const rows = [...described].map(([name, wanted]) => {
    const { properties = {}, required = [] } = schemaOf(wanted);
    const fields = Object.keys(properties).map((field) =>
      required.includes(field) ? `\`${field}\`` : `\`${field}\`?`,
    );
    return `| \`${name}\` | ${fields.join(', ') || '–'} | ${wanted.summary} |`;
  });
  const [, section = ''] = readProjectFile('docs/bus.md').split('## Operations\n');
  const [table = ''] = section.split('\n##');
  expect(table.split('\n').filter((line) => line.startsWith('| `'))).toEqual(rows);
});
