import * as v from 'valibot';
import { limits } from '../domain/common/limits.ts';
import type { NodeDescription } from '../domain/model/objects.ts';
import { parseAddress } from '../domain/common/address.ts';
import { portKeyText } from './probe-bodies.ts';
import { count, cutLabels, cutLine, cutList, name, reader, uncutText } from './wire.ts';

const short = name(limits.descriptionNameMax);

/** An IP address. It is validated because every node of a network sends packets to it. */
const address = v.pipe(
  short,
  v.check((text) => parseAddress(text) !== undefined),
);
/** Base64 of 32 bytes. */
const wireguardKey = v.pipe(v.string(), v.regex(/^[A-Za-z0-9+/]{43}=$/));

const resource = v.object({
  NamedResourceSpec: v.exactOptional(v.object({ Kind: short, Value: short })),
  DiscreteResourceSpec: v.exactOptional(
    v.object({ Kind: short, Value: v.pipe(v.number(), v.safeInteger()) }),
  ),
});

const csiInfo = v.object({
  PluginName: short,
  NodeID: short,
  MaxVolumesPerNode: v.exactOptional(count),
  AccessibleTopology: v.exactOptional(
    v.object({ Segments: v.exactOptional(cutLabels(limits.joinLabelsTextMax)) }),
  ),
});

/** What a node reports about itself. Large or malformed descriptions are rejected, because every manager stores them. */
export const nodeDescription: v.GenericSchema<unknown, NodeDescription> = v.pipe(
  v.object({
    hostname: cutLine(limits.descriptionNameMax),
    addr: v.exactOptional(short),
    dataAddr: v.exactOptional(address),
    wireguardKey: v.exactOptional(wireguardKey),
    csi: v.exactOptional(cutList(csiInfo, limits.descriptionListMax)),
    /** The CIDRs for which the host already has other routes. */
    ranges: v.exactOptional(cutList(short, limits.descriptionListMax)),
    /** The routing mesh ports that the node does not publish, because a program on the host listens on them. */
    sparedPorts: v.exactOptional(cutList(portKeyText, limits.descriptionListMax)),
    networkError: v.exactOptional(cutLine(limits.networkErrorLengthMax)),
    /** The nodes that do not respond to this node's probes at the VXLAN port, and those that do not respond in the encrypted tunnel. */
    silentPeers: v.exactOptional(cutList(short, limits.silentPeersMax)),
    silentTunnelPeers: v.exactOptional(cutList(short, limits.silentPeersMax)),
    engineHasDockerSocket: v.exactOptional(v.boolean()),
    featureLevel: v.exactOptional(count),
    /** The devices and privileges that the daemon's `--allow` flag permits. */
    allows: v.exactOptional(cutList(short, limits.descriptionListMax)),
    platform: v.object({ architecture: short, os: short }),
    resources: v.object({
      nanoCpus: count,
      memoryBytes: count,
      generic: v.exactOptional(cutList(resource, limits.descriptionListMax)),
    }),
    engine: v.object({
      version: short,
      labels: cutLabels(limits.joinLabelsTextMax),
      plugins: cutList(v.object({ type: short, name: short }), limits.descriptionListMax),
    }),
    tls: v.exactOptional(
      v.object({
        trustRoot: uncutText(limits.rootsTextMax),
        issuerSubject: name(limits.statusTextLengthMax),
        issuerPublicKey: name(limits.statusTextLengthMax),
        // State that an earlier version stored has this field; see `hello`.
        publicKey: v.exactOptional(name(limits.statusTextLengthMax)),
      }),
    ),
  }),
  v.check((read) => JSON.stringify(read).length <= limits.descriptionLengthMax),
);

export const descriptionFrom = reader(nodeDescription);
