import { expect, test } from '@jest/globals';
import { refuseAbsentVolumes } from '../../../compose/external-volumes.ts';
import type { ApiService } from '../../../domain/model/docker-api.ts';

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
