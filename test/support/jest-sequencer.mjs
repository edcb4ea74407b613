// The longest files start first, so that a run does not end with one of them alone.

import { relative } from 'node:path';
import Sequencer from '@jest/test-sequencer';
import { secondsOf } from './test-times.mjs';

const seconds = ({ path, context }) => secondsOf(relative(context.config.rootDir, path));

export default class LongestFirst extends Sequencer {
  sort(tests) {
    return super.sort(tests).toSorted((a, b) => seconds(b) - seconds(a));
  }
}
