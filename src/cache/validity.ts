/** Collects what an answer was made from, and tells whether all of it is still the same. */
export class Validity {
  private readonly conditions: (() => boolean)[] = [];
  private expiresAt = Number.POSITIVE_INFINITY;

  /** @param condition is called for each request, so it must not read anything */
  while(condition: () => boolean): void {
    this.conditions.push(condition);
  }

  /** @param time in milliseconds since the epoch */
  until(time: number): void {
    this.expiresAt = Math.min(this.expiresAt, time);
  }

  holds(): boolean {
    return Date.now() < this.expiresAt && this.conditions.every((condition) => condition());
  }
}
