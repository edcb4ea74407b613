import { expect, test } from '@jest/globals';
import { traitsOf } from '../../../engine/docker-facts.ts';

const plain = ['name=seccomp,profile=builtin', 'name=cgroupns'];
const mapped = { uid: 100_000, gid: 200_000 };
const same = { uid: 0, gid: 0 };

test.each([
  ['nothing', {}, false, same],
  ['a plain engine', { SecurityOptions: plain, DockerRootDir: '/data/1.2' }, false, same],
  ['SELinux', { SecurityOptions: [...plain, 'name=selinux'] }, true, same],
  [
    'userns-remap',
    { SecurityOptions: [...plain, 'name=userns'], DockerRootDir: '/var/lib/docker/100000.200000' },
    false,
    mapped,
  ],
])('%s', (_name, info, confines, root) => {
  expect(traitsOf(info)).toEqual({ confines, root });
});
