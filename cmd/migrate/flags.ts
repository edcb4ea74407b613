import { defaultHost } from '../../client/host.ts';

export const fromFlag = [
  '--from <URL>',
  'the Docker Engine that is in the swarm, unix:///PATH or tcp://ADDRESS:PORT (default: DOCKER_HOST, docker’s context, unix:///run/docker.sock)',
] as const;

export const newHostFlag = [
  '--host <URL>',
  `natswarm’s daemon on this node (default: NATSWARM_HOST, ${defaultHost})`,
] as const;
