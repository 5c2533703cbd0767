import { expect, it } from 'vitest';
import { chosenNodes, nodeList, nodesText } from './rule-nodes.ts';

it('lists nodes in descending priority', () => {
  expect(nodesText('pve3,pve1:2,pve2')).toBe('pve1 > pve3, pve2');
  expect(nodesText(nodeList(['pve1', 'pve2'], 'pve2'))).toBe('pve2 > pve1');
  expect(nodeList(['pve1', 'pve2'], '')).toBe('pve1,pve2');
});

it('parses a node list back into the selected and preferred nodes', () => {
  expect(chosenNodes(nodeList(['pve1', 'pve2'], 'pve2'))).toEqual({
    nodes: ['pve1', 'pve2'],
    preferred: 'pve2',
  });
  expect(chosenNodes('pve1')).toEqual({ nodes: ['pve1'], preferred: '' });
  expect(chosenNodes('pve1:2,pve2:2,pve3')).toMatchObject({ preferred: '' });
  expect(chosenNodes('')).toEqual({ nodes: [], preferred: '' });
});
