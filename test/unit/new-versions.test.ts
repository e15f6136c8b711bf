import { expect, test } from 'vitest';
import { noteAdditions, selectDisplacing, selectSuccessors } from '../../src/mirror/new-versions.ts';

const listed = (text: string) =>
  text.split(' ').map((version) => ({ version, published: version, protocols: [], platforms: [] }));
const listOf = (text: string) => ({ versions: listed(text), warnings: [] });

test('a list remembers what the first one did not have', () => {
  const lists = ['1.0.0 2.0.0', '1.0.0 1.1.0 2.0.0', '1.1.0 2.0.0 2.1.0'].map(listOf);
  const added: unknown[] = [];
  lists.reduce((earlier, later) => {
    const noted = noteAdditions(earlier, later);
    added.push(noted.added);
    return noted;
  }, undefined);
  expect(added).toEqual([[], ['1.1.0'], ['1.1.0', '2.1.0']]);
});

test.for([
  ['1.2.0', '1.1.9 1.2.1 1.2.2 1.3.0 1.4.0 2.0.0-rc1', '1.2.1 1.2.2 1.3.0 1.4.0', '1.2.2 1.4.0'],
  ['1.2.0 2.0.0', '1.3.0 2.1.0 3.0.0 3.1.0', '1.3.0 2.1.0 3.0.0 3.1.0', '1.3.0 2.1.0 3.1.0'],
  ['1.0.0 1.9.0', '1.5.0', '1.5.0', ''],
  ['1.1.0', '1.10.0 1.1.1', '1.10.0 1.1.1', '1.10.0 1.1.1'],
])('with %s stored and %s new, an outage hides %s, and %s are followed', ([stored, newcomers, hidden, followed]) => {
  const news = { stored: listed(stored), newcomers: newcomers.split(' ') };
  expect([selectDisplacing(news).join(' '), selectSuccessors(news).join(' ')]).toEqual([hidden, followed]);
});

test('with nothing stored, nothing is hidden or followed', () => {
  const news = { stored: [], newcomers: ['1.0.0'] };
  expect([selectDisplacing(news), selectSuccessors(news)]).toEqual([[], []]);
});
