import { expect, test } from '@jest/globals';
import { ignoredFields } from '../../../../domain/spec/ignored-fields.ts';
import { serviceType } from '../../../../domain/spec/service.ts';

const container = (ContainerSpec: object): object => ({ TaskTemplate: { ContainerSpec } });

test.each<[object, readonly string[]]>([
  [{}, []],
  [{ labels: { a: 'b', gone: null }, Mode: { Replicated: { Replicas: 0 } } }, []],
  [{ Mode: { Global: {} }, UpdateConfig: null, EndpointSpec: { Ports: [{ TargetPort: 80 }] } }, []],
  [container({ Image: 'web:2', Env: ['A=1'], Args: [], ReadOnly: false, User: '' }), []],
  [container({ Mounts: [{ Type: 'volume', VolumeOptions: { NoCopy: true } }] }), []],
  [container({ Secrets: [{ SecretID: 's', File: { Name: 'key', Mode: 256 } }] }), []],
  [{ Image: 'web:2' }, ['Image']],
  [container({ Imgae: null }), ['TaskTemplate.ContainerSpec.Imgae']],
  [
    container({ Mounts: [{}, { ReadOnyl: false }] }),
    ['TaskTemplate.ContainerSpec.Mounts.1.ReadOnyl'],
  ],
])('%j', (patch, ignored) => {
  expect(ignoredFields(serviceType, patch)).toEqual(ignored);
});

test('the list is bounded', () => {
  const patch = Object.fromEntries(Array.from({ length: 1_000 }, (_, n) => [`f${n}`, 1]));
  expect(ignoredFields(serviceType, patch)).toHaveLength(20);
});
