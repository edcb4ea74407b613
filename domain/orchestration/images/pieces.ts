import { limits } from '../../common/limits.ts';

/**
 * Nodes exchange image layers in pieces, as in BitTorrent.
 * A node's progress with a layer is a string that has one of these characters for each piece.
 */
export const pieceStates = { missing: '0', here: '1', arriving: '2' } as const;

/** A range of consecutive pieces. */
export interface PieceRun {
  readonly first: number;
  readonly count: number;
}

/** Another node that has pieces of a layer. */
export interface Holder {
  readonly pieces: string;
  /** Whether the node may be sent another request. */
  readonly isFree: boolean;
  /** The number of pending requests to the node. */
  readonly running: number;
  /** The most pieces that one request to the node may cover. */
  readonly runMax: number;
}

/** Returns the piece size for a layer: small, but not so small that the string of piece states gets long. */
export function pieceBytesOf(size: number): number {
  let bytes: number = limits.imagePieceBytes;
  while (bytes < limits.imageChunkBytes && size > bytes * limits.imagePiecesMax) bytes *= 2;
  return bytes;
}

/** How nodes that fetch a layer at the same time divide it. */
export interface PieceShare {
  /** This node's position among the `of` fetching nodes, starting at 0. */
  readonly index: number;
  readonly of: number;
  /** A random number in [0, 1), so that nodes that do not know of each other choose different pieces. */
  readonly random: number;
}

/** The number of consecutive pieces that are assigned to one of several fetching nodes. */
const blockPieces = 8;
/** How many of the next pieces are candidates. Pieces arrive roughly in order, so that the layer can be hashed meanwhile. */
const windowPieces = 64;
/** A rank penalty that puts nodes with the whole layer last. It exceeds the number of requests to one node. */
const wholeLayerPenalty = 1_000;

/**
 * Chooses the next pieces to fetch, and the node to fetch them from. A node with the whole layer (a seed) is first asked for pieces that no
 * downloading node has or is getting. The downloading nodes pass their pieces on to each other, so that a few seeds can supply many nodes.
 * @param own This node's progress with the layer, as a string of `pieceStates`.
 */
export function choosePieces<H extends Holder>(
  own: string,
  holders: readonly H[],
  share: PieceShare,
): { readonly holder: H; readonly run: PieceRun } | undefined {
  const isWhole = ({ pieces }: H): boolean => !/[^1]/.test(pieces);
  const copies = copiesIn(
    own.length,
    holders.filter((holder) => !isWhole(holder)),
  );
  const isWanted = ({ pieces }: H, piece: number): boolean =>
    own[piece] === pieceStates.missing && pieces[piece] === pieceStates.here;
  const choices = holders.flatMap((holder) => {
    if (!holder.isFree) return [];
    const wanted: number[] = [];
    for (let piece = 0; piece < own.length; piece++)
      if (isWanted(holder, piece)) wanted.push(piece);
    const unsharedPieces = isWhole(holder) ? wanted.filter((piece) => copies[piece] === 0) : [];
    const first =
      unsharedPieces.length > 0
        ? nextOfShare(unsharedPieces, share)
        : rarest(wanted, copies, share.random);
    if (first === undefined) return [];
    // The lowest rank wins. First comes an idle node with the whole layer that can send pieces which no other node has. Then come the
    // nodes with a part of the layer, the least busy first, and last the other nodes with the whole layer.
    const isIdleSeed = unsharedPieces.length > 0 && holder.running === 0;
    const rank = holder.running + (isWhole(holder) ? (isIdleSeed ? -1 : wholeLayerPenalty) : 0);
    return [{ holder, first, rank }];
  });
  const [best] = choices.toSorted((a, b) => a.rank - b.rank);
  if (best === undefined) return undefined;
  const { holder, first } = best;
  // The request extends over the following pieces that are equally rare, up to the end of the block.
  const isNext = (piece: number): boolean =>
    isWanted(holder, piece) && copies[piece] === copies[first] && piece % blockPieces !== 0;
  let count = 1;
  while (count < holder.runMax && isNext(first + count)) count += 1;
  return { holder, run: { first, count } };
}

/** Counts for each piece how many of these nodes have it, or are fetching it. */
function copiesIn(length: number, holders: readonly Holder[]): readonly number[] {
  const copies = Array.from({ length }, () => 0);
  for (const { pieces } of holders)
    for (let piece = 0; piece < Math.min(length, pieces.length); piece++)
      if (pieces[piece] !== pieceStates.missing) copies[piece] = (copies[piece] ?? 0) + 1;
  return copies;
}

const oneOf = (pieces: readonly number[], random: number): number | undefined =>
  pieces[Math.floor(random * pieces.length)];

/** Returns the first piece of this node's share or, when that share is done, a random one of the next pieces. */
const nextOfShare = (
  pieces: readonly number[],
  { index, of, random }: PieceShare,
): number | undefined =>
  (of > 1 ? pieces.find((piece) => Math.floor(piece / blockPieces) % of === index) : undefined) ??
  oneOf(pieces.slice(0, windowPieces), random);

/** Returns one of the next pieces that the fewest nodes have. */
function rarest(
  pieces: readonly number[],
  copies: readonly number[],
  random: number,
): number | undefined {
  const next = pieces.slice(0, windowPieces);
  const fewest = Math.min(...next.map((piece) => copies[piece] ?? 0));
  return oneOf(
    next.filter((piece) => copies[piece] === fewest),
    random,
  );
}
