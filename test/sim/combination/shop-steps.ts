import { containersOf } from './containers.ts';
import { reboot } from './reboot.ts';
import type { Scenario } from './scenario.ts';

const someImage = ({ random, world }: Scenario): string =>
  `${random.weighted({ good: 4, broken: 2, late: 1 })}:${world.newId()}`;

/** Releases, and what people do between them. */
export const shopSteps = {
  deploy(scenario) {
    scenario.shop?.deploy(someImage(scenario), { rollbackOnFailure: scenario.random.chance(0.3) });
  },
  updateByCli: (scenario) => scenario.shop?.update(someImage(scenario)),
  rollBackRelease: ({ shop }) => shop?.rollBack(),
  /** The application crashes meanwhile, which is no fault of its version. */
  async restartDatabase(scenario) {
    const { shop } = scenario;
    if (shop === undefined) return;
    shop.isDatabaseAway = true;
    await scenario.run(30_000);
    shop.isDatabaseAway = false;
    await scenario.run(30_000);
  },
  skewClocks({ world, random }) {
    world.clockOffsetMs = random.pick([-900_000, -8_000, 8_000]);
  },
  /** The application can start only where it runs now, as if it needed a file of that server. */
  async rebootWithPickyApp(scenario) {
    const { world, shop, pickyNodes } = scenario;
    const [first] = shop ? containersOf(world, shop.app) : [];
    if (first === undefined) return;
    pickyNodes.add(first.nodeId);
    await reboot(scenario, first.nodeId);
    pickyNodes.clear();
  },
} satisfies Record<string, (scenario: Scenario) => unknown>;
