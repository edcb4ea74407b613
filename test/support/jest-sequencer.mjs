// Simulations start before unit tests, so that a run does not end with one long file alone.

import Sequencer from '@jest/test-sequencer';

const isSim = ({ context }) => context.config.displayName?.name === 'sim';

export default class SimulationsFirst extends Sequencer {
  sort(tests) {
    return super.sort(tests).toSorted((a, b) => isSim(b) - isSim(a));
  }
}
