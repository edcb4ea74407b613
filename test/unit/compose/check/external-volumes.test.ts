import { describe, expect, test } from '@jest/globals';
import {
  refuseAbsentVolumes,
  withDeployedExternals,
} from '../../../../compose/check/external-volumes.ts';
import { withoutDefaultNames } from '../../../../compose/translate/stack-file.ts';
import type { ApiService } from '../../../../domain/model/docker-api.ts';

/** Deploys one mount to a swarm whose nodes have no volumes. */
const check = (type: string, external: boolean, deployed?: string): Promise<void> => {
  const Spec = { TaskTemplate: { ContainerSpec: { Mounts: [{ Source: deployed }] } } };
  return refuseAbsentVolumes(
    { survey: async (names) => names.map((ID) => ({ ID, Absent: true })) },
    {
      name: 'shop',
      services: { db: { volumes: [{ type, source: 'data' }] } },
      volumes: { data: { external, name: 'orders' }, unused: { external: true } },
    },
    { services: [{ Spec } as unknown as ApiService], tracked: [] },
  );
};

test('an external volume that no node has is refused', async () => {
  await expect(check('volume', true)).rejects.toThrow('"docker volume create orders"');
});

test.each([
  ['a volume of the stack', 'volume', false, undefined],
  ['a cluster volume', 'cluster', true, undefined],
  ['a lost volume that the stack mounts already', 'volume', true, 'orders'],
])('%s causes no refusal', async (_, type, external, deployed) => {
  await expect(check(type, external, deployed)).resolves.toBeUndefined();
});

describe('an external volume with the name that the stack would give its own', () => {
  const shop = { name: 'shop', volumes: { data: { name: 'shop_data', external: true } } };

  test.each([
    [[], 'shop_data'],
    [['shop_data'], 'shop_data'],
    [['data'], 'data'],
  ])('in a stack that mounts %j is %s', (sources, name) => {
    const Mounts = sources.map((Source) => ({ Source }));
    const services = [
      { Spec: { TaskTemplate: { ContainerSpec: { Mounts } } } } as unknown as ApiService,
    ];
    const warnings: string[] = [];
    const adapted = withDeployedExternals(shop, { services, warn: (line) => warnings.push(line) });
    expect(withoutDefaultNames(adapted).volumes).toEqual({ data: { name, external: true } });
    expect(warnings).toHaveLength(name === 'data' ? 1 : 0);
  });
});
