import type { NetworkSpec } from '../model/network.ts';
import type { Network } from '../model/objects.ts';
import { proxyFiles } from '../model/proxy.ts';
import type { ServiceSpec } from '../model/spec.ts';
import type { View } from '../store/view.ts';

/**
 * The proxy is on both networks from its start, and each routed service joins one. The private one is encrypted and has no route
 * to the outside. On both, only the proxy can open connections.
 */
export const proxyNetworkNames = {
  plain: 'natswarm-proxy',
  private: 'natswarm-proxy-private',
} as const;

export const proxyNetworkSpec = (Name: string): NetworkSpec => ({
  Name,
  Labels: {},
  Driver: 'overlay',
  Options: Name === proxyNetworkNames.private ? { encrypted: '' } : {},
  Internal: Name === proxyNetworkNames.private,
  Attachable: false,
  Ingress: false,
  IPAM: { Driver: 'default', Options: {}, Config: [] },
});

export const proxyNetworkNamed = (view: View, name: string): Network | undefined =>
  [...view.where('network', 'name', name)].find(({ isProxied }) => isProxied);

const second = 1e9;

export const defaultProxySpec: ServiceSpec = {
  Name: 'natswarm-proxy',
  Labels: { 'natswarm.publish.prefer-local': 'true' },
  Mode: { Global: {} },
  TaskTemplate: {
    ContainerSpec: {
      Image: 'traefik:v3.7',
      Args: [
        '--entrypoints.http.address=:80',
        '--entrypoints.https.address=:443',
        '--entrypoints.traefik.address=127.0.0.1:8080',
        // Traefik's own limit of one minute cuts uploads
        '--entrypoints.https.transport.respondingtimeouts.readtimeout=600s',
        '--entrypoints.http.transport.respondingtimeouts.readtimeout=600s',
        `--providers.file.filename=${proxyFiles.dir}/${proxyFiles.name}`,
        '--providers.providersthrottleduration=10ms',
        // the route of the health check is in that file, so a healthy proxy has loaded it
        '--ping.manualrouting=true',
        '--global.checknewversion=false',
      ],
      Healthcheck: {
        // images differ in the program's path
        Test: ['CMD', '/proc/1/exe', 'healthcheck', '--ping'],
        Interval: 30 * second,
        StartPeriod: 60 * second,
        StartInterval: second,
      },
      Init: false,
      User: `${proxyFiles.user}:${proxyFiles.user}`,
      ReadOnly: true,
      CapabilityDrop: ['ALL'],
    },
    Networks: Object.values(proxyNetworkNames).map((Target) => ({ Target })),
    Placement: { Constraints: ['node.role==manager'] },
    RestartPolicy: { Condition: 'any', Delay: second },
    ForceUpdate: 0,
  },
  UpdateConfig: {
    Parallelism: 1,
    Order: 'start-first',
    FailureAction: 'rollback',
    MaxFailureRatio: 0,
    Monitor: 5 * second,
  },
  RollbackConfig: {
    Parallelism: 1,
    Order: 'start-first',
    FailureAction: 'pause',
    MaxFailureRatio: 0,
    Monitor: 5 * second,
  },
  EndpointSpec: {
    Mode: 'vip',
    Ports: [80, 443].map((port) => ({
      Protocol: 'tcp',
      TargetPort: port,
      PublishedPort: port,
      PublishMode: 'ingress',
    })),
  },
};
