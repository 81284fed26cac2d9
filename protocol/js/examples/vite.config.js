import vue from "@vitejs/plugin-vue";

export default {
  plugins: [vue()],
  build: { rolldownOptions: { input: new URL("vue.html", import.meta.url).pathname } },
};
