// Extra time for a request that is large for its link.

/** An upload up to this size gets no extra time. */
const SMALL_BYTES_MAX = 64 << 10;
const SLOWEST_BYTES_PER_MS = 10;
/** A node stops reading a request after 60 s, and then says so. */
const UPLOAD_MS_MAX = 60_000;
const PROBE_MS = 10_000;

/**
 * Decides whether a request goes on when its timeout is over. A response may take as long as its bytes keep coming.
 * A socket takes megabytes at once, so the progress of an upload cannot be seen. It gets extra time for its size
 * instead, for as long as the node answers other requests.
 */
export class SlowLink {
  readonly #sentAt = performance.now();
  #dataAt: number | undefined;

  constructor(
    readonly body: string | Uint8Array | undefined,
    readonly timeoutMs: number,
    /** The latest end of the request, by `performance.now()`. */
    readonly endsAt: number,
    readonly isNodeAlive: (timeoutMs: number) => Promise<boolean>,
  ) {}

  /** Call whenever a part of the response has arrived. */
  readonly noteData = (): void => {
    this.#dataAt = performance.now();
  };

  /** How long to wait before asking again. If it is not above 0, the request has failed. */
  async extensionMs(): Promise<number> {
    const uploadMs = this.#dataAt === undefined ? this.#leftMs(this.#uploadEndsAt()) : 0;
    const isUploading = uploadMs > 0 && (await this.isNodeAlive(Math.min(uploadMs, PROBE_MS)));
    if (this.#dataAt !== undefined) return this.#leftMs(this.#dataAt + this.timeoutMs);
    return isUploading ? Math.min(this.#leftMs(this.#uploadEndsAt()), this.timeoutMs) : 0;
  }

  #uploadEndsAt(): number {
    const bytes = Buffer.byteLength(this.body ?? "");
    if (bytes <= SMALL_BYTES_MAX) return this.#sentAt;
    return this.#sentAt + this.timeoutMs + Math.min(bytes / SLOWEST_BYTES_PER_MS, UPLOAD_MS_MAX);
  }

  #leftMs(until: number): number {
    return Math.min(until, this.endsAt) - performance.now();
  }
}
