import { expect, test } from 'vitest';
import { renderTemplate } from './template.ts';

const data = { title: '<a & "b">', severity: 'error', fields: { type: 'vzdump', 'job-id': '旅館' } };

test.each([
  ['{{title}} {{{ title }}} {{ missing.value }}', '<a & "b"> <a & "b"> '],
  ['{{ fields.job-id }} {{ fields.[job-id] }} {{ lookup fields "job-id" }}', '旅館 旅館 旅館'],
  ['{"a":{{ json title }},"b":{"c":{{ json missing }}}}', '{"a":"<a & \\"b\\">","b":{"c":null}}'],
  ['{{#if (eq severity "info")}}1{{else if (and title (not missing))}}2{{else}}3{{/if}}.', '2.'],
  ['{{{#each fields}}{{@key}}={{this}}{{#unless @last}},{{/unless}}{{/each}}}', '{type=vzdump,job-id=旅館}'],
  ['{{#with fields}}{{type}} {{../severity}} {{@root.severity}}{{/with}}', 'vzdump error error'],
  ['a  {{~ severity ~}}\n b{{! note }}{{!-- {{x}} --}} \\{{title}}', 'aerrorb {{title}}'],
  ['{{ truncate fields.job-id 6 }} {{ truncate "旅館旅館" 8 }}', '旅館 旅…'],
  ['{{ constructor }}{{ title.length }}{{ lookup this "__proto__" }}', ''],
])('renders %s', (template, expected) => {
  expect(renderTemplate(template, data)).toBe(expected);
});

test.each([
  '{{title',
  '{{}}',
  '{{#if title}}',
  '{{#if title}}{{/each}}',
  '{{else}}',
  '{{#if missing}}{{ unknown title }}{{/if}}',
  '{{ json (escape title }}',
  '{{ truncate title }}',
  '{{> partial }}',
])('rejects %s', (template) => {
  expect(() => renderTemplate(template, data)).toThrow('the template has an error');
});

test.each([
  `${'{{#each @root}}'.repeat(30)}${'{{/each}}'.repeat(30)}`,
  `{{ json ${'(json '.repeat(30)}title${')'.repeat(30)} }}`,
])('stops a template that grows exponentially', (template) => {
  expect(() => renderTemplate(template, data)).toThrow('too much output');
});
