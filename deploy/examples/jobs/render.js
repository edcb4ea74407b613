const { IMAGE = 'render:3', FILES = '/mnt/files', RETAIN_MS = 3_600_000 } = process.env;
const Mounts = [{ Type: 'bind', Source: FILES, Target: '/files' }];

export const render = (swarm, { id, file }) =>
  swarm.runJob(`render-${id}`, {
    spec: { TaskTemplate: { ContainerSpec: { Image: IMAGE, Args: [`/files/${file}`], Mounts } } },
    timeoutMs: 600_000,
    retainMs: Number(RETAIN_MS),
  });
