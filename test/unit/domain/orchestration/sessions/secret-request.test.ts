import { expect, test } from '@jest/globals';
import { dependencyFor } from '../../../../../domain/orchestration/sessions/dependency.ts';
import type { Task } from '../../../../../domain/model/objects.ts';
import { taskDraft, World } from '../../interface/commands/helpers.ts';

const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o400 };
const Driver = { Name: 'vault', Options: { path: 'a' } };

function build(fields: Partial<Task>) {
  const ContainerSpec = {
    Image: 'app:1',
    Hostname: 'app',
    Secrets: [{ File, SecretID: 's1', SecretName: 'password' }],
  };
  const status = { state: 'preparing', at: 1, message: '' } as const;
  const spec = { ContainerSpec, ForceUpdate: 0 };
  const object = taskDraft('t1', { nodeId: 'n1', spec, status, ...fields });
  const secret = { Name: 'password', Labels: { team: 'a' }, Data: '', Driver };
  const templated = { ...secret, Name: 'other', Templating: { Name: 'golang' } } as const;
  const { store } = new World(
    { op: 'put', kind: 'task', object },
    { op: 'put', kind: 'secret', object: { id: 's1', spec: secret } },
    { op: 'put', kind: 'secret', object: { id: 's2', spec: templated } },
  );
  return (nodeId: string, id: string) =>
    dependencyFor(store, nodeId, { taskId: 't1', kind: 'secret', id });
}

test('the driver of a secret gets a description of the task, with Docker’s names and numbers', () => {
  const ports = [
    { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' },
    { Protocol: 'udp', TargetPort: 53, PublishMode: 'host' },
  ] as const;
  const ask = build({
    serviceId: 'web-id',
    serviceName: 'web',
    serviceLabels: { a: 'b' },
    slot: 2,
    endpoint: { Mode: 'dnsrr', Ports: ports },
  });
  expect(ask('n1', 's1')).toEqual({
    driver: 'vault',
    request: {
      SecretName: 'password',
      SecretLabels: { team: 'a' },
      ServiceHostname: 'app',
      ServiceID: 'web-id',
      ServiceName: 'web',
      ServiceLabels: { a: 'b' },
      TaskID: 't1',
      TaskName: 'web.2.t1',
      TaskImage: 'app:1',
      NodeID: 'n1',
      ServiceEndpointSpec: {
        Mode: 1,
        Ports: [
          { TargetPort: 80, PublishedPort: 8080 },
          { Protocol: 1, TargetPort: 53, PublishMode: 1 },
        ],
      },
    },
  });
});

test('no driver is asked for another node, for a secret that the task does not use, or for a task that has ended', () => {
  const ask = build({});
  expect(() => ask('n2', 's1')).toThrow('not found');
  expect(() => ask('n1', 's2')).toThrow('not found');
  const ended = build({ status: { state: 'failed', at: 1, message: '' } });
  expect(() => ended('n1', 's1')).toThrow('not found');
});
