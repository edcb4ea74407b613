// Clusters and simulations start first, so that a run does not end with one long file alone.

import Sequencer from '@jest/test-sequencer';

const isLong = ({ context }) => ['cluster', 'sim'].includes(context.config.displayName?.name);

export default class LongestFirst extends Sequencer {
  sort(tests) {
    return super.sort(tests).toSorted((a, b) => isLong(b) - isLong(a));
  }
}
