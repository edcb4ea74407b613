import { expect, test } from '@jest/globals';
import { withImageOf } from '../../../../../domain/orchestration/images/with-image.ts';
import type { Placement, ServiceSpec } from '../../../../../domain/model/spec.ts';
import { compact } from '../../../../../domain/common/compact.ts';

const specOf = (Name: string, Image: string, placement: Placement | undefined): ServiceSpec => ({
  Name,
  Labels: {},
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: compact({
    ContainerSpec: { Image, Env: [`NAME=${Name}`] },
    Placement: placement,
    ForceUpdate: 0,
  }),
});

const arm = { Platforms: [{ OS: 'linux', Architecture: 'arm64' }] };
const amd = { Platforms: [{ OS: 'linux', Architecture: 'amd64' }] };
const workers = { Constraints: ['node.role == worker'] };

test.each([
  ['replaces the platforms', { ...workers, ...amd }, arm, { ...workers, ...arm }],
  ['removes the platforms of the former image', { ...workers, ...amd }, undefined, workers],
  ['brings its platforms to a spec without a placement', undefined, arm, arm],
  ['adds no placement if it has no platforms', undefined, workers, undefined],
])('a copied image %s', (_, own, source, expected) => {
  const result = withImageOf(specOf('job', 'app:1', own), specOf('template', 'app:2', source));
  expect(result).toStrictEqual(specOf('job', 'app:2', expected));
});
