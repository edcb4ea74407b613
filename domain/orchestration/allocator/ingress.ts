import { Fault } from '../../common/errors.ts';
import type { NetworkSpec } from '../../model/network.ts';
import type { Change } from '../../store/changes.ts';
import { Store } from '../../store/store.ts';
import type { View } from '../../store/view.ts';
import { overlayFor } from './subnets.ts';

const spec: NetworkSpec = {
  Name: 'ingress',
  Labels: {},
  Driver: 'overlay',
  Options: {},
  Internal: false,
  Attachable: false,
  Ingress: true,
  IPAM: { Driver: 'default', Options: {}, Config: [] },
};

/**
 * Returns the change that creates the default ingress network. It returns no change if the address pools have no free subnet; users can
 * then create the network with another subnet.
 */
export function ingressFor(view: View, newId: () => string): readonly Change[] {
  try {
    const object = { id: newId(), spec, overlay: overlayFor(view, spec) };
    return [{ op: 'put', kind: 'network', object }];
  } catch (error) {
    if (error instanceof Fault) return [];
    throw error;
  }
}

/** Returns the first objects of a new cluster with the ingress network added. */
export function withIngress(objects: readonly Change[], newId: () => string): readonly Change[] {
  const state = new Store();
  state.apply({ index: 1, at: 0, changes: objects });
  return [...objects, ...ingressFor(state, newId)];
}
