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
  const copies = copiesIn(
    own.length,
    holders.filter((holder) => !isSeed(holder)),
  );
  const choices = holders.flatMap((holder) => choiceFrom(holder, own, copies, share) ?? []);
  const [best] = choices.toSorted((a, b) => a.rank - b.rank);
  if (best === undefined) return undefined;
  const { holder, first } = best;
  // The request extends over the following pieces that are equally rare, up to the end of the block.
  const extendsRun = (piece: number): boolean =>
    canSupply(holder, own, piece) && copies[piece] === copies[first] && piece % blockPieces !== 0;
  let count = 1;
  while (count < holder.runMax && extendsRun(first + count)) count += 1;
  return { holder, run: { first, count } };
}

/** Reports whether the node has every piece of the layer. */
const isSeed = ({ pieces }: Holder): boolean => !/[^1]/.test(pieces);

/** Reports whether the holder has a piece that this node lacks. */
const canSupply = ({ pieces }: Holder, own: string, piece: number): boolean =>
  own[piece] === pieceStates.missing && pieces[piece] === pieceStates.here;

/** The piece with which a request to one node would begin. The choice with the lowest rank wins. */
interface Choice<H extends Holder> {
  readonly holder: H;
  readonly first: number;
  readonly rank: number;
}

/**
 * Returns what to request from one node, or undefined if it is busy or has nothing that this node lacks.
 * @param copies for each piece, how many downloading nodes have it or are fetching it
 */
function choiceFrom<H extends Holder>(
  holder: H,
  own: string,
  copies: readonly number[],
  share: PieceShare,
): Choice<H> | undefined {
  if (!holder.isFree) return undefined;
  const wanted: number[] = [];
  for (let piece = 0; piece < own.length; piece++)
    if (canSupply(holder, own, piece)) wanted.push(piece);
  const onlyOnSeeds = isSeed(holder) ? wanted.filter((piece) => copies[piece] === 0) : [];
  const first =
    onlyOnSeeds.length > 0 ? nextOfShare(onlyOnSeeds, share) : rarest(wanted, copies, share.random);
  if (first === undefined) return undefined;
  return { holder, first, rank: rankOf(holder, onlyOnSeeds) };
}

/**
 * Ranks a node for the next request. First comes an idle seed with wanted pieces that no downloading node has. Then come the downloading
 * nodes, the least busy first, and last the other seeds.
 */
function rankOf(holder: Holder, onlyOnSeeds: readonly number[]): number {
  if (!isSeed(holder)) return holder.running;
  if (onlyOnSeeds.length > 0 && holder.running === 0) return -1;
  return holder.running + wholeLayerPenalty;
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

/**
 * Returns the first piece of this node's share or, when that share is done, a random one of the next pieces. The blocks of a layer are
 * dealt out in turn: of three nodes, the first gets the blocks 0, 3, 6 and so on.
 */
function nextOfShare(
  pieces: readonly number[],
  { index, of: nodeCount, random }: PieceShare,
): number | undefined {
  const isInShare = (piece: number): boolean =>
    Math.floor(piece / blockPieces) % nodeCount === index;
  const firstInShare = nodeCount > 1 ? pieces.find(isInShare) : undefined;
  return firstInShare ?? oneOf(pieces.slice(0, windowPieces), random);
}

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
