import { readFileSync } from 'node:fs';
import writeFileAtomic from 'write-file-atomic';
import { limits } from '../../domain/limits.ts';
import { plainFields } from '../../domain/same-data.ts';

export interface FetchedImage {
  readonly name: string;
  readonly id: string;
}

/** The images that this node has got from others, in a file: `natswarm image prune` removes no others. */
export class FetchedImages {
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
  }

  /** Oldest first. A missing or damaged file counts as empty: its images stay in the engine. */
  list(): readonly FetchedImage[] {
    try {
      const found: unknown = JSON.parse(readFileSync(this.#file, 'utf8'));
      return (Array.isArray(found) ? found : []).flatMap((one: unknown) => {
        const { name, id } = plainFields(one) ?? {};
        return typeof name === 'string' && typeof id === 'string' ? [{ name, id }] : [];
      });
    } catch {
      return [];
    }
  }

  add(image: FetchedImage): void {
    this.#write([...this.#others(image.name), image].slice(-limits.imagesFetchedKept));
  }

  forget(name: string): void {
    this.#write(this.#others(name));
  }

  #others(name: string): readonly FetchedImage[] {
    return this.list().filter((one) => one.name !== name);
  }

  #write(images: readonly FetchedImage[]): void {
    writeFileAtomic.sync(this.#file, JSON.stringify(images), { mode: 0o600 });
  }
}
