import { defineConfig } from "vite";

// HIVE_HTTP: the node that `npm run dev` shows, such as http://127.0.0.1:7119.
export default defineConfig({
  base: "./", // the node sets <base> to the path of its public URL
  oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
  build: { target: "es2022", modulePreload: { polyfill: false }, assetsInlineLimit: 0, reportCompressedSize: false },
  server: { proxy: { "/api": { target: process.env.HIVE_HTTP ?? "http://127.0.0.1:7119", headers: { origin: "" } } } },
});
