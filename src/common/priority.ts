/**
 * How much heavy work (worker threads and git) adds to the server's nice value, so that cached responses come first. At
 * 5 it gets a third of an ordinary share of a busy processor. Clients wait for this work, and it has deadlines: at 19,
 * any busy process on the machine would make it 70 times slower.
 */
export const NICE_INCREMENT = 5;
