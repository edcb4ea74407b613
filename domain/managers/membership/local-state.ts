/** This node's state in the cluster, for the `Swarm` header of /_ping and `LocalNodeState` of /info. */
export interface LocalState {
  readonly state: 'inactive' | 'pending' | 'active' | 'error' | 'locked';
  readonly nodeId: string;
  readonly nodeAddr: string;
  /** True while the state is `active` and this node is a manager. */
  readonly manager: boolean;
  readonly error: string;
  /** Whether tasks on encrypted networks can run here. */
  readonly encryptsNetworks?: boolean;
  /** Why this node has been unable to set up its overlay networks for a minute. */
  readonly networkError?: string;
  readonly remoteManagers: readonly { readonly nodeId: string; readonly addr: string }[];
}
