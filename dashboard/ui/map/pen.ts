/** Draws on a canvas with the colours of the style sheet. */

/** The colours ("inks"). Each is the name of a CSS custom property, such as `--quiet`, so the canvas follows the theme. */
const names = [
  'ink',
  'quiet',
  'faint',
  'line',
  'page',
  'runs',
  'change',
  'change-soft',
  'on-change',
  'wait',
  'bad',
  'on-bad',
  'pick',
  'box',
  'recent',
] as const;
export type Ink = (typeof names)[number];
export type Inks = Readonly<Record<Ink, string>>;

export function inksOf(element: Element): Inks & { readonly font: string } {
  const style = getComputedStyle(element);
  const of = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  const inks = Object.fromEntries(names.map((name) => [name, of(name)])) as Record<Ink, string>;
  return { ...inks, font: of('font') };
}

export interface TextStyle {
  readonly ink?: Ink;
  readonly size?: number;
  readonly weight?: number;
  readonly align?: CanvasTextAlign;
  /** The maximum width in pixels. Longer texts are truncated. */
  readonly most?: number;
}

export class Pen {
  readonly on: CanvasRenderingContext2D;
  readonly inks: Inks & { readonly font: string };

  constructor(on: CanvasRenderingContext2D, element: Element) {
    this.on = on;
    this.inks = inksOf(element);
  }

  fill(ink: Ink, x: number, y: number, width: number, height: number): void {
    this.on.fillStyle = this.inks[ink];
    this.on.fillRect(x, y, width, height);
  }

  /** Draws a border that lies within the rectangle. */
  edge(ink: Ink, line: number, x: number, y: number, width: number, height: number): void {
    this.on.strokeStyle = this.inks[ink];
    this.on.lineWidth = line;
    this.on.strokeRect(x + line / 2, y + line / 2, width - line, height - line);
  }

  /** Draws line segments, each given as `[x1, y1, x2, y2]`. */
  strokes(ink: Ink, line: number, ...points: readonly (readonly number[])[]): void {
    this.on.strokeStyle = this.inks[ink];
    this.on.lineWidth = line;
    this.on.beginPath();
    for (const [x1 = 0, y1 = 0, x2 = 0, y2 = 0] of points) {
      this.on.moveTo(x1, y1);
      this.on.lineTo(x2, y2);
    }
    this.on.stroke();
  }

  text(words: string, x: number, y: number, style: TextStyle = {}): void {
    const { ink = 'ink', size = 12, weight = 400, align = 'left', most = Infinity } = style;
    this.on.font = `${weight} ${size}px ${this.inks.font}`;
    this.on.fillStyle = this.inks[ink];
    this.on.textAlign = align;
    this.on.fillText(this.#cut(words, most), x, y);
  }

  widthOf(words: string, size = 12, weight = 400): number {
    this.on.font = `${weight} ${size}px ${this.inks.font}`;
    return this.on.measureText(words).width;
  }

  /** Truncates a text to the width with an ellipsis. A binary search finds the longest prefix that fits. */
  #cut(words: string, most: number): string {
    if (most === Infinity || this.on.measureText(words).width <= most) return words;
    let [low, high] = [0, words.length];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.on.measureText(`${words.slice(0, middle)}…`).width <= most) low = middle;
      else high = middle - 1;
    }
    return `${words.slice(0, low)}…`;
  }
}

/** Sets the canvas' resolution to its size on the screen, and clears it. */
export function fitCanvas(canvas: HTMLCanvasElement, zoom = 1): void {
  const { clientWidth, clientHeight } = canvas;
  const scale = (window.devicePixelRatio || 1) * zoom;
  const width = clientWidth / zoom;
  const height = clientHeight / zoom;
  const [across, down] = [Math.round(width * scale), Math.round(height * scale)];
  if (canvas.width !== across || canvas.height !== down)
    Object.assign(canvas, { width: across, height: down });
  const on = canvas.getContext('2d');
  on?.setTransform(scale, 0, 0, scale, 0, 0);
  on?.clearRect(0, 0, width, height);
  if (on) on.textBaseline = 'middle';
}
