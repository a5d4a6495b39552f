import { defineConfig, type Plugin } from "vite";

// Everything in one file, with a place for the data.
const inOneFile: Plugin = {
  name: "in-one-file",
  enforce: "post",
  generateBundle(_, bundle) {
    const page = bundle["report.html"];
    if (page?.type !== "asset") throw new Error("there is no report.html");
    let html = String(page.source);
    for (const [name, part] of Object.entries(bundle)) {
      if (part.type === "chunk") {
        html = html.replace(/<script type="module"[^>]*><\/script>/, "").replace("</body>", () => `<script type="module">${part.code.replaceAll("</script", "<\\/script")}</script></body>`);
      } else if (name.endsWith(".css")) {
        html = html.replace(/<link rel="stylesheet"[^>]*>/, () => `<style>${part.source}</style>`);
      } else continue;
      delete bundle[name];
    }
    page.source = html;
  },
};

export default defineConfig({
  oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
  build: {
    target: "es2022",
    emptyOutDir: false,
    modulePreload: false,
    cssCodeSplit: false,
    reportCompressedSize: false,
    copyPublicDir: false,
    rolldownOptions: { input: "report.html", output: { codeSplitting: false } },
  },
  plugins: [inOneFile],
});
