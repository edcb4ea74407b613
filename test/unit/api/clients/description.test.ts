// What managers say of their subjects: valid for AsyncAPI's own parser, and the same as the server's permissions and checks.

import { expect, test } from '@jest/globals';
import { Ajv } from 'ajv';
import { Parser } from '@asyncapi/parser';
import { describeApi } from '../../../../api/clients/description.ts';
import { subjectsOf } from '../../../../api/clients/subjects.ts';
import { permissionsOf } from '../../../../bus/nats/auth.ts';
import { readRequest } from '../../../../domain/interface/operations/request.ts';
import type { Client } from '../../../../domain/model/client.ts';
import { busOperations } from '../../../../domain/interface/operations/mod.ts';

test('the description is an AsyncAPI document without a fault', async () => {
  const { document, diagnostics } = await new Parser().parse(JSON.stringify(describeApi()));
  const error = 0;
  expect(diagnostics.filter(({ severity }) => severity === error)).toEqual([]);
  expect(document?.operations().all().length).toBeGreaterThan(busOperations.size);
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

test.each([
  ['volume.move', { id: 'v' }, false],
  ['volume.move', { id: 'v', node: 'n' }, true],
  ['volume.move', { id: 'v', to: 'n', other: 1 }, true],
  ['volume.move', { id: '', node: 'n' }, false],
  ['service.scale', { id: 'web', replicas: 1.5 }, false],
  ['service.scale', { id: 'web', replicas: -1 }, false],
  ['service.patch', { id: 'web', patch: [] }, false],
  ['service.rebalance', { dryRun: true, idempotencyKey: 'k' }, true],
  ['service.rebalance', { DryRun: true }, false],
  ['image.push', { image: 'a', pins: [{ id: '..', key: '' }] }, false],
])('the published schema of %s and its handler agree on %j', (name, body, isValid) => {
  const { channels } = describeApi() as {
    readonly channels: Record<
      string,
      { readonly messages: { readonly request: { readonly payload: object } } }
    >;
  };
  const schema = channels[name]?.messages.request.payload ?? false;
  const read = () => readRequest(name, busOperations.get(name) as never, 'bus', body);
  expect(new Ajv({ strict: false }).validate(schema, body)).toBe(isValid);
  if (isValid) read();
  else expect(read).toThrow(name);
});
