import { computed, signal, useSignal, useSignalEffect } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import {
  address,
  focus,
  go,
  history,
  coarseTime,
  mutedNodes,
  notes,
  now,
  shown,
} from '../model.ts';
import { Sign } from '../sign.tsx';
import { numberOf } from '../../model/state.ts';
import { countStates } from '../../model/tally.ts';
import { signOf } from '../../model/verdict.ts';
import { formatNumber, many } from '../../model/words.ts';
import type { By } from './layout.ts';
import { layoutOf } from './layout.ts';
import { paintMap } from './paint.ts';
import { fitCanvas, Pen } from './pen.ts';
import { type Place, placeAt, step, describePlace } from './place.ts';
import { reservedOf, rowsOf } from './rows.ts';
import type { Scene } from './scene.ts';

const size = signal({ width: 0, height: 0 });
/** The row or cell that the pointer or the keyboard cursor is on. The legend describes it. */
const place = signal<Place | undefined>(undefined);
const by = computed(() => address.value.by);
const rows = computed(() => (shown.value ? rowsOf(shown.value, by.value) : undefined));
/** A key that changes with the rows and their cell counts. Only then is the layout computed again. */
const shape = computed(() =>
  rows.value?.rows.map(({ count, group }) => `${count} ${group}`).join(),
);
const layout = computed(() => {
  const known = shape.value === undefined ? undefined : rows.peek();
  return known && layoutOf(known.rows, by.value, size.value);
});
/** The reserved share of each node's memory. `shown` is the displayed swarm state: the present one, or a past one. */
const reserved = computed(() => (shown.value ? reservedOf(shown.value) : []));
/** The index of the node whose details are open. */
const node = computed(() => {
  const { view } = address.value;
  return view.kind === 'node' && shown.value ? numberOf(shown.value.nodes, view.id) : undefined;
});

/** The zoom factor, which is larger for wall displays. */
const zoom = new URLSearchParams(location.search).has('wall') ? 1.25 : 1;

/** Collects everything that the map draws. Returns undefined until there is a state. */
function sceneOf(cursor: Place | undefined): Scene | undefined {
  const state = shown.value;
  if (!state || !rows.value || !layout.value) return undefined;
  return {
    state,
    rows: rows.value,
    layout: layout.value,
    width: size.value.width,
    // only boxes show exact ages
    now: layout.value.level === 'boxes' ? now.value : coarseTime.value,
    focus: focus.value,
    node: node.value,
    cursor,
    reserved: reserved.value,
    muted: mutedNodes.value,
    notes: notes.value,
    history: history.value,
  };
}

const tabs: readonly (readonly [By, string])[] = [
  ['node', 'By node'],
  ['service', 'By service'],
  ['network', 'By network'],
];

/** Switches the map to the next grouping: by node, service or network. */
export function nextBy(): void {
  const at = tabs.findIndex(([name]) => name === by.value);
  go({ by: tabs[(at + 1) % tabs.length]?.[0] ?? 'node' });
}

/** Renders the map of all tasks: the tabs for its grouping, the legend and the canvas. Each task is a cell in a row. */
export function SwarmMap() {
  return (
    <section id="right" aria-label="Map">
      <div id="bar">
        <div id="tabs" role="group" aria-label="Group by" aria-keyshortcuts="m">
          {tabs.map(([name, words]) => (
            <button
              type="button"
              key={name}
              aria-pressed={by.value === name}
              onClick={() => go({ by: name })}
            >
              {words}
            </button>
          ))}
        </div>
        <Legend />
      </div>
      <Canvas />
    </section>
  );
}

/** The legend's text for each task state, indexed by its `cellState` value. */
const names = ['running', 'new version', 'old version', 'starting', 'pending', 'failed', 'lost'];
const counts = computed(() => (shown.value ? countStates(shown.value.cells) : []));

/** Renders the legend: the state symbols with their counts, or a description of the cell under the pointer. */
function Legend() {
  const state = shown.value;
  const at = place.value;
  if (state && rows.value && at) {
    const { sign, name, words } = describePlace(state, rows.value, at, coarseTime.value);
    return (
      <p id="legend" aria-live="polite">
        {sign && <Sign kind={sign} />}
        <b>{name}</b> {words}
      </p>
    );
  }
  return (
    <ul id="legend">
      {counts.value.map((count, each) =>
        count > 0 ? (
          <li key={names[each]}>
            <Sign kind={signOf[each] ?? 'runs'} />
            {formatNumber(count)} {names[each]}
          </li>
        ) : null,
      )}
    </ul>
  );
}

/** Opens the details of a clicked task's service or, for a click beside the cells, those of the row's node, service or network. */
function open(at: Place): void {
  const state = shown.value;
  const row = rows.value?.rows[at.row];
  if (!state || !row) return;
  const service =
    at.cell >= 0 ? state.services[state.cells.service[row.cells[at.cell] ?? -1] ?? -1] : undefined;
  if (service) return go({ view: { kind: 'service', id: service.id } });
  const list = { node: state.nodes, service: state.services, network: state.networks }[by.value];
  const id = list[row.key]?.id;
  if (id !== undefined) go({ view: { kind: by.value, id } });
}

/** Renders the map's canvas, and repaints it when the scene changes. `cursor` follows only the keyboard; `place` also the pointer. */
function Canvas() {
  const canvas = useRef<HTMLCanvasElement>(null);
  const cursor = useSignal<Place | undefined>(undefined);
  useEffect(() => {
    const element = canvas.current;
    if (!element) return undefined;
    const measure = (): void => {
      size.value = { width: element.clientWidth / zoom, height: element.clientHeight / zoom };
    };
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, []);
  useSignalEffect(() => {
    const scene = sceneOf(cursor.value);
    // at most once a frame
    const frame = requestAnimationFrame(() => {
      const on = canvas.current?.getContext('2d');
      if (!on || !canvas.current) return;
      fitCanvas(canvas.current, zoom);
      if (scene) paintMap(new Pen(on, canvas.current), scene);
    });
    return () => cancelAnimationFrame(frame);
  });

  const at = (event: MouseEvent): Place | undefined =>
    layout.value &&
    rows.value &&
    placeAt(layout.value, rows.value, event.offsetX / zoom, event.offsetY / zoom);
  const move = (next: Place | undefined): void => {
    cursor.value = next;
    place.value = next;
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (!rows.value) return;
    if (event.key === 'Enter' && cursor.value) return open(cursor.value);
    const next = step(event.key, cursor.value, rows.value);
    if (!next) return;
    event.preventDefault();
    move(next);
  };
  return (
    <canvas
      ref={canvas}
      id="map"
      tabIndex={0}
      role="application"
      aria-label={`Map of ${many(rows.value?.rows.length ?? 0, by.value)}. Up and down go from row to row, left and right from task to task, Enter opens.`}
      class={place.value ? 'is-over' : undefined}
      onMouseMove={(event) => {
        place.value = at(event);
      }}
      onMouseLeave={() => {
        place.value = undefined;
      }}
      onClick={(event) => {
        const found = at(event);
        if (found) open(found);
      }}
      onKeyDown={onKeyDown}
      onBlur={() => move(undefined)}
    />
  );
}
