<script setup>
import { Client } from "@pushd/client";
import { onMounted, onUnmounted, ref } from "vue";

const client = new Client({ url: "http://127.0.0.1:7340" });
const events = ref([]);
const text = ref("");
const failure = ref("");

onMounted(() => {
  client.subscribe("hello", {
    after: "-20",
    onEvent: (event) => { events.value = [...events.value, event].slice(-20); },
    onGap: () => { events.value = []; }, // the list must not hide missing events
  });
});
onUnmounted(() => client.close());

function send() {
  failure.value = "";
  client.publish("hello", text.value).catch((error) => { failure.value = `Not confirmed: ${error.message}`; });
  text.value = "";
}
</script>

<template>
  <form @submit.prevent="send"><input v-model="text" autofocus> <button>Publish</button> {{ failure }}</form>
  <ul><li v-for="event in events" :key="event.id">{{ event.data }}</li></ul>
</template>
