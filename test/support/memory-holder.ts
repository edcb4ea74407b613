import { SLEEP } from './engine.ts';

export const MiB = 2 ** 20;

/**
 * The image and command of a task that holds this much memory in `/dev/shm`, which has room for 64 MiB. It also writes a file, whose
 * cache `docker stats` does not count.
 */
export const holding = (mebibytes: number): readonly string[] => [
  SLEEP,
  'sh',
  '-c',
  `dd if=/dev/zero of=/dev/shm/held bs=1M count=${mebibytes}; dd if=/dev/zero of=/cached bs=1M count=16; exec /bin/start-sleep`,
];
