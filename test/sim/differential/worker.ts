// A process of the search's pool. It runs one job at a time.

import process from 'node:process';
import { type Job, runJob } from './jobs.ts';

process.on('message', (job: Job) => {
  void runJob(job).then((result) => process.send?.(result));
});
