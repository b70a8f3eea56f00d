/* global SwaggerUIBundle */
const { mode } = document.documentElement.dataset, isFull = mode === 'full' || (mode === 'secure' && isSecureContext);
SwaggerUIBundle({
  url: 'openapi.json',
  dom_id: '#docs',
  deepLinking: true,
  tryItOutEnabled: true,
  supportedSubmitMethods: isFull ? ['get', 'put', 'post', 'patch', 'delete'] : ['get'],
});
