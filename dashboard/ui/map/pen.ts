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
  const property = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  const inks = Object.fromEntries(names.map((name) => [name, property(name)])) as Record<
    Ink,
    string
  >;
  return { ...inks, font: property('font') };
}

export interface TextStyle {
  readonly ink?: Ink;
  readonly size?: number;
  readonly weight?: number;
  readonly align?: CanvasTextAlign;
  /** The maximum width in pixels. Longer texts are truncated. */
  readonly maxWidth?: number;
}

export class Pen {
  readonly context: CanvasRenderingContext2D;
  readonly inks: Inks & { readonly font: string };

  constructor(context: CanvasRenderingContext2D, element: Element) {
    this.context = context;
    this.inks = inksOf(element);
  }

  fill(ink: Ink, x: number, y: number, width: number, height: number): void {
    this.context.fillStyle = this.inks[ink];
    this.context.fillRect(x, y, width, height);
  }

  /** Draws a border that lies within the rectangle. */
  edge(ink: Ink, line: number, x: number, y: number, width: number, height: number): void {
    this.context.strokeStyle = this.inks[ink];
    this.context.lineWidth = line;
    this.context.strokeRect(x + line / 2, y + line / 2, width - line, height - line);
  }

  /** Draws line segments, each given as `[x1, y1, x2, y2]`. */
  strokes(ink: Ink, line: number, ...points: readonly (readonly number[])[]): void {
    this.context.strokeStyle = this.inks[ink];
    this.context.lineWidth = line;
    this.context.beginPath();
    for (const [x1 = 0, y1 = 0, x2 = 0, y2 = 0] of points) {
      this.context.moveTo(x1, y1);
      this.context.lineTo(x2, y2);
    }
    this.context.stroke();
  }

  text(words: string, x: number, y: number, style: TextStyle = {}): void {
    const { ink = 'ink', size = 12, weight = 400, align = 'left', maxWidth = Infinity } = style;
    this.context.font = `${weight} ${size}px ${this.inks.font}`;
    this.context.fillStyle = this.inks[ink];
    this.context.textAlign = align;
    this.context.fillText(this.#truncate(words, maxWidth), x, y);
  }

  widthOf(words: string, size = 12, weight = 400): number {
    this.context.font = `${weight} ${size}px ${this.inks.font}`;
    return this.context.measureText(words).width;
  }

  /** Truncates a text to the width with an ellipsis. A binary search finds the longest prefix that fits. */
  #truncate(words: string, maxWidth: number): string {
    if (maxWidth === Infinity || this.context.measureText(words).width <= maxWidth) return words;
    let [low, high] = [0, words.length];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.context.measureText(`${words.slice(0, middle)}…`).width <= maxWidth) low = middle;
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
  const [pixelWidth, pixelHeight] = [Math.round(width * scale), Math.round(height * scale)];
  if (canvas.width !== pixelWidth || canvas.height !== pixelHeight)
    Object.assign(canvas, { width: pixelWidth, height: pixelHeight });
  const context = canvas.getContext('2d');
  context?.setTransform(scale, 0, 0, scale, 0, 0);
  context?.clearRect(0, 0, width, height);
  if (context) context.textBaseline = 'middle';
}
