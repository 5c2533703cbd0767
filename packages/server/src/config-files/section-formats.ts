/** Completes the section schemas with the checks that need modules above the config store. */
import { splitList } from '@ryokan/api/schema/formats.ts';
import { allStorageOptions, storageTypeInfo, storageTypes } from '@ryokan/api/schema/storage-types.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import {
  type SectionSchema,
  type SectionType,
  sectionSchemas,
} from '../config-store/catalog/section-schemas.ts';
import type { SectionSyntax } from '../config-store/documents/section-document.ts';
import { isValidTimes, parseExpression, parseFieldRule, severities } from '../notifications/match.ts';
import { storageConfigPath, storageSyntax } from '../storage/core/config/storage-config.ts';
import type { Fields } from './option-problems.ts';

export interface SectionFormat extends SectionSchema {
  readonly syntax?: SectionSyntax;
}

/** A stored path may be relative to the data folder. */
const storageOptions: Fields = { ...allStorageOptions, path: Type.String() };

const matcherChecks: Required<SectionType>['syntaxChecks'] = {
  expression: (value) => parseExpression(value) !== undefined,
  'match-field': (value) => parseFieldRule(value) !== undefined,
  'match-calendar': isValidTimes,
  'match-severity': (value) => splitList(value).every((item) => severities.some((name) => name === item)),
};

function withSyntaxChecks(schema: SectionSchema): SectionSchema {
  const { matcher } = schema.types;
  return matcher
    ? { ...schema, types: { ...schema.types, matcher: { ...matcher, syntaxChecks: matcherChecks } } }
    : schema;
}

export const sectionFormats: ReadonlyMap<string, SectionFormat> = new Map<string, SectionFormat>([
  [
    storageConfigPath,
    {
      syntax: storageSyntax,
      unsupportedTypes: ['drbd'],
      types: Object.fromEntries(
        Object.entries(storageTypes).map(([type, { required }]) => [
          type,
          { fields: storageOptions, required },
        ]),
      ),
      isExternalType: (type) => storageTypeInfo(type) !== undefined,
    },
  ],
  ...[...sectionSchemas].map(([path, schema]) => [path, withSyntaxChecks(schema)] as const),
]);
