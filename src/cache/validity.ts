/** Collects what an answer was made from, and tells whether all of it is still the same. */
export class Validity {
  private readonly conditions: (() => boolean)[] = [];
  private readonly renewals: (() => Promise<unknown>)[] = [];
  private expiresAt = Number.POSITIVE_INFINITY;

  /**
   * @param condition is called for each request, so it must not read anything
   * @param renew reloads the data behind a condition that turns false when that data expires
   */
  while(condition: () => boolean, renew?: () => Promise<unknown>): void {
    this.conditions.push(condition);
    if (renew) this.renewals.push(renew);
  }

  /** @param time in milliseconds since the epoch */
  until(time: number): void {
    this.expiresAt = Math.min(this.expiresAt, time);
  }

  /** Reads again what the conditions need. After that it holds again, if nothing has changed. Never rejects. */
  async renew(): Promise<void> {
    if (Date.now() < this.expiresAt) await Promise.allSettled(this.renewals.map((renew) => renew()));
  }

  holds(): boolean {
    return Date.now() < this.expiresAt && this.conditions.every((condition) => condition());
  }
}
