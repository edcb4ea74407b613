import { computed, signal, useSignalEffect } from '@preact/signals';
import { useEffect, useRef } from 'preact/hooks';
import { fitCanvas, Pen } from '../map/pen.ts';
import { address, events, go, goNow, now, present } from '../model.ts';
import { clock, DAY } from '../../model/words.ts';
import { failuresOf, outagesOf, eventLinesOf } from './events.ts';
import { LEFT, paintStrip, RIGHT } from './paint.ts';
import { ageAt } from './scale.ts';

const size = signal({ width: 0, height: 0 });
/** The time, rounded down to 10 s, so that the clock does not redraw the timeline every second. */
const coarseNow = computed(() => Math.floor(now.value / 10_000) * 10_000);
export const recentLines = computed(() =>
  present.value ? eventLinesOf(events.value, present.value) : [],
);
const marks = computed(() => ({
  changes: recentLines.value.filter(({ isBad }) => isBad !== true),
  failures: failuresOf(events.value),
  outages: outagesOf(events.value, coarseNow.value - DAY, coarseNow.value),
}));

/** Renders the timeline. A click shows the state at that time; by keyboard, press `/` and type a time. */
export function Strip() {
  const canvas = useRef<HTMLCanvasElement>(null);
  useEffect(() => {
    const element = canvas.current;
    if (!element) return undefined;
    const observer = new ResizeObserver(() => {
      size.value = { width: element.clientWidth, height: element.clientHeight };
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  useSignalEffect(() => {
    const scene = { ...marks.value, ...size.value, now: coarseNow.value, at: address.value.at };
    const frame = requestAnimationFrame(() => {
      const context = canvas.current?.getContext('2d');
      if (!context || !canvas.current || scene.width === 0) return;
      fitCanvas(canvas.current);
      paintStrip(new Pen(context, canvas.current), scene);
    });
    return () => cancelAnimationFrame(frame);
  });
  const pick = (event: MouseEvent): void => {
    const age = ageAt((event.offsetX - LEFT) / (size.value.width - LEFT - RIGHT));
    if (age < 60_000) goNow();
    else go({ at: Math.round((now.value - age) / 1000) * 1000 });
  };
  const { changes, failures } = marks.value;
  const last = changes[0];
  const words = `The last 24 hours: ${changes.length} changes, ${failures.length} minutes with failures${last ? `. Last change at ${clock(last.at)}: ${last.words}` : ''}. To see the swarm as it was, press / and type a time.`;
  return (
    <footer>
      <canvas ref={canvas} id="past" role="img" aria-label={words} onClick={pick} />
    </footer>
  );
}
