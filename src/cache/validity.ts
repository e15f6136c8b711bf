/**
 * Tells whether a cached response may still be sent. Each piece of code that contributes data to the response adds a
 * condition or an expiry time. The response is valid until the earliest expiry time, while all conditions are true.
 */
export class Validity {
  private readonly conditions: (() => boolean)[] = [];
  private readonly renewals: (() => Promise<unknown>)[] = [];
  private expiresAt = Number.POSITIVE_INFINITY;

  /**
   * @param condition is called for each request, so it must do no I/O
   * @param renew reloads the condition's data. Pass it if the condition turns false just because that data has expired.
   */
  while(condition: () => boolean, renew?: () => Promise<unknown>): void {
    this.conditions.push(condition);
    if (renew) this.renewals.push(renew);
  }

  /** @param time in milliseconds since the epoch */
  until(time: number): void {
    this.expiresAt = Math.min(this.expiresAt, time);
  }

  /** Reloads the expired data behind the conditions. If it is unchanged, `holds` is true again. Never rejects. */
  async renew(): Promise<void> {
    if (Date.now() < this.expiresAt) await Promise.allSettled(this.renewals.map((renew) => renew()));
  }

  holds(): boolean {
    return Date.now() < this.expiresAt && this.conditions.every((condition) => condition());
  }
}
