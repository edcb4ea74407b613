import { useSignal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { Logs } from './logs.tsx';
import { nextBy, SwarmMap } from './map/map.tsx';
import { address, connection, go, goNow, isPast, shown } from './model.ts';
import { File, Network } from './network.tsx';
import { Node } from './node.tsx';
import { Overview } from './overview.tsx';
import { PastNotice } from './past/notice.tsx';
import { Strip } from './past/strip.tsx';
import { Stack } from './releases.tsx';
import { Search } from './search.tsx';
import { Service } from './service.tsx';
import { WhatToDo } from './states.tsx';
import { Top } from './top.tsx';
import { Volume } from './volumes.tsx';

/** Renders the view that the URL names, or advice if the daemon has no swarm state to show. */
function LeftPane() {
  const { view } = address.value;
  const { value: now } = connection;
  if (!shown.value && now.kind === 'status') return <WhatToDo status={now.status} />;
  switch (view.kind) {
    case 'service':
      return <Service key={view.id} id={view.id} />;
    case 'node':
      return <Node key={view.id} id={view.id} />;
    case 'network':
      return <Network key={view.id} id={view.id} />;
    case 'file':
      return <File key={view.id} id={view.id} />;
    case 'stack':
      return <Stack key={view.id} name={view.id} />;
    case 'volume':
      return <Volume key={view.id} name={view.id} />;
    case 'logs':
      return <Logs key={view.id} id={view.id} />;
    case 'overview':
      return <Overview />;
  }
}

/** Registers the keyboard shortcuts. They do not apply in text fields and dialogs. */
function useKeys(openSearch: () => void): void {
  useLayoutEffect(() => {
    const onKeyDown = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof Element && event.target.closest('input, dialog');
      if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
      if (event.key === '/') openSearch();
      // `m` groups the map by the next of node, service and network. Escape returns to the overview, and from there to the present time.
      else if (event.key === 'm') nextBy();
      else if (event.key === 'Escape' && address.value.view.kind !== 'overview')
        go({ view: { kind: 'overview' } });
      else if (event.key === 'Escape' && isPast.value) goNow();
      else return;
      event.preventDefault();
    };
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, []);
}

export function App() {
  const isSearching = useSignal(false);
  useKeys(() => (isSearching.value = true));
  const { view } = address.value;
  const key = view.kind === 'overview' ? '' : `${view.kind} ${view.id}`;
  // scroll a new view to its top, and move the focus to its title for screen readers
  useLayoutEffect(() => {
    const pane = document.getElementById('left');
    pane?.scrollTo(0, 0);
    if (key !== '') pane?.querySelector<HTMLElement>('.title h2')?.focus({ preventScroll: true });
  }, [key]);
  return (
    <>
      <Top onFind={() => (isSearching.value = true)} />
      <main id="left">
        <PastNotice />
        <LeftPane />
      </main>
      {shown.value && <SwarmMap />}
      {shown.value && <Strip />}
      {isSearching.value && <Search onClose={() => (isSearching.value = false)} />}
    </>
  );
}
