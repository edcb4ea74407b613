import { compareText } from '../../domain/common/ids.ts';
import { stallCause } from '../../domain/managers/membership/stalls.ts';
import type { Node, NodeDescription } from '../../domain/model/objects.ts';
import { omitEmptyField, metaOf } from './meta.ts';
import { fieldsOrNone, readDescription, readNodeSpec, textOf } from './readable.ts';

function specView(stored: unknown) {
  const { Name, Labels, Role, Availability } = readNodeSpec(stored);
  return { ...omitEmptyField('Name', Name), Labels, Role, Availability };
}

function descriptionView(stored: unknown) {
  if (typeof stored !== 'object' || stored === null)
    return { Platform: {}, Resources: {}, Engine: {}, TLSInfo: {} };
  const { hostname, platform, resources, engine, csi, tls } = readDescription(stored);
  return {
    ...omitEmptyField('Hostname', hostname),
    Platform: {
      ...omitEmptyField('Architecture', platform.architecture),
      ...omitEmptyField('OS', platform.os),
    },
    Resources: {
      ...omitEmptyField('NanoCPUs', resources.nanoCpus),
      ...omitEmptyField('MemoryBytes', resources.memoryBytes),
      ...omitEmptyField('GenericResources', resources.generic),
    },
    Engine: {
      ...omitEmptyField('EngineVersion', engine.version),
      ...omitEmptyField('Labels', engine.labels),
      ...omitEmptyField('Plugins', pluginsView(engine.plugins)),
    },
    TLSInfo:
      tls === undefined
        ? {}
        : {
            TrustRoot: tls.trustRoot,
            CertIssuerSubject: tls.issuerSubject,
            CertIssuerPublicKey: tls.issuerPublicKey,
          },
    ...omitEmptyField('CSIInfo', csi),
  };
}

const pluginsView = (plugins: NodeDescription['engine']['plugins']) =>
  plugins
    .map(({ type, name }) => ({ Type: type, Name: name }))
    .sort((a, b) => compareText(a.Type, b.Type) || compareText(a.Name, b.Name));

function stallMessage(stored: unknown): string | undefined {
  if (!stored) return undefined;
  return `its state log replica is stalled: ${stallCause({ error: textOf(fieldsOrNone(stored)['error']) })}`;
}

/** Returns Docker's Node object (swarm-compat §2.5). */
export function nodeView(node: Node, leaderId: string) {
  const status = fieldsOrNone(node.status);
  const manager = typeof node.manager === 'object' ? fieldsOrNone(node.manager) : undefined;
  const stall = stallMessage(manager?.['stall']);
  return {
    ...metaOf(node),
    Spec: specView(node.spec),
    Description: descriptionView(node.description),
    Status: {
      State: textOf(status['state']),
      ...omitEmptyField('Message', textOf(stall ?? manager?.['notice'] ?? status['message'])),
      ...omitEmptyField('Addr', textOf(status['addr'])),
    },
    ...(manager && {
      ManagerStatus: {
        ...(node.id === leaderId ? { Leader: true } : {}),
        // A stalled manager is reported as unreachable, as in Swarm, so that clients of any version leave it out of the quorum.
        Reachability: stall ? 'unreachable' : textOf(manager['reachability']),
        Addr: textOf(manager['addr']),
      },
    }),
  };
}

/** Adds the reasons why the node gets no tasks. They also become its status message, which the CLI shows, unless it has one. */
export function explainedNode(shown: ReturnType<typeof nodeView>, reasons: readonly string[]) {
  const { Status } = shown;
  return {
    ...shown,
    Status: { ...omitEmptyField('Message', reasons.join('; ')), ...Status },
    ...omitEmptyField('Reasons', reasons),
  };
}
