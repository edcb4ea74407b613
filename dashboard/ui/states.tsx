/** Instructions for a node that has no state to show, because it is locked, a worker, or in no swarm. */

import type { Status } from '../model/protocol.ts';

const Locked = () => (
  <>
    <p>It was restarted and needs the unlock key. On this machine:</p>
    <pre>docker swarm unlock</pre>
    <p>An unlocked manager shows the key:</p>
    <pre>docker swarm unlock-key</pre>
    <p class="quiet">Containers keep running on all nodes, including this one.</p>
  </>
);

const Worker = () => (
  <>
    <p>The dashboard requires a manager. On a manager node, run:</p>
    <pre>natswarm dashboard</pre>
  </>
);

const Outside = () => (
  <>
    <p>Create a swarm on this machine:</p>
    <pre>docker swarm init</pre>
    <p>or join one, with the command that a manager prints:</p>
    <pre>docker swarm join-token worker</pre>
  </>
);

export function WhatToDo({ status }: { readonly status: Status }) {
  const views = {
    locked: Locked,
    worker: Worker,
    outside: Outside,
    away: undefined,
    leaderless: undefined,
  };
  const View = views[status.state];
  return <section class="first">{View ? <View /> : <p>{status.message}</p>}</section>;
}
