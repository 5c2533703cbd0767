/**
 * Empties the English descriptions of API methods and schemas in the build. The pages have their own texts, and the API
 * reference loads the descriptions from the node.
 */
import { type Plugin, Visitor } from 'vite';

export const withoutApiDescriptions = (): Plugin => ({
  name: 'without-api-descriptions',
  apply: 'build',
  enforce: 'post',
  transform: {
    filter: { id: /packages[\\/]api[\\/]src[\\/](?:methods|schema)[\\/]/ },
    handler(source) {
      let code = '';
      let position = 0;
      new Visitor({
        Property({ key, value }) {
          // A parameter that is named `description` has a schema as its value, and stays.
          const isText = value.type === 'Literal' || value.type === 'TemplateLiteral';
          if (key.type !== 'Identifier' || key.name !== 'description' || !isText) return;
          code += `${source.slice(position, value.start)}''`;
          position = value.end;
        },
      }).visit(this.parse(source));
      return code + source.slice(position);
    },
  },
});
