// A name server that does not answer. This program replaces getaddrinfo, so no query leaves it.
#include <dlfcn.h>
#include <netdb.h>

#include <atomic>
#include <catch2/catch.hpp>
#include <chrono>
#include <future>
#include <string_view>
#include <thread>

#include "apps/hived/file_store/file_store.hpp"
#include "apps/hived/outgoing/http_poster.hpp"
#include "tests/apps/hived/outgoing/receiver.hpp"

namespace {

std::atomic<int> slow_lookups_begun{0};
std::atomic<int> slow_lookups_ended{0};
std::atomic<bool> may_slow_lookups_end{false};

template <class Condition>
bool wait_for_lookup(const Condition& is_met) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds{20};
  while (!is_met() && std::chrono::steady_clock::now() < end)
    std::this_thread::sleep_for(std::chrono::milliseconds{2});  // sleep-allowed: polls with a deadline
  return is_met();
}

void begin_slow_lookups() {
  slow_lookups_begun = slow_lookups_ended = 0;
  may_slow_lookups_end = false;
}

}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved ones
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found) {
  if (name == nullptr || std::string_view{name} != "slow.invalid")
    return reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
  ++slow_lookups_begun;
  wait_for_lookup([] { return may_slow_lookups_end.load(); });
  ++slow_lookups_ended;
  return EAI_AGAIN;
}

TEST_CASE("a slow name lookup delays neither other posts nor the poster's end") {
  using hive::outgoing::http_answer;
  REQUIRE(::dlsym(RTLD_DEFAULT, "getaddrinfo") == reinterpret_cast<void*>(&getaddrinfo));
  begin_slow_lookups();
  const hive::test::receiver good;
  {
    std::promise<http_answer> timed_out;
    std::promise<http_answer> delivered;
    hive::outgoing::http_poster poster{true};
    poster.post({"http://slow.invalid/", {}, "", std::chrono::seconds{2}},
                [&](const http_answer& answer) { timed_out.set_value(answer); });
    CHECK(timed_out.get_future().get().status == 0);
    poster.post({good.url(), {}, ""}, [&](const http_answer& answer) { delivered.set_value(answer); });
    CHECK(delivered.get_future().get().status == 204);
    poster.post({"http://slow.invalid/", {}, ""}, [](const http_answer&) {});
    CHECK(wait_for_lookup([] { return slow_lookups_begun == 2; }));
  }
  CHECK(slow_lookups_ended == 0);
  may_slow_lookups_end = true;
  CHECK(wait_for_lookup([] { return slow_lookups_ended == slow_lookups_begun; }));
}

TEST_CASE("a slow name lookup does not delay an aborted call to S3") {
  REQUIRE(::dlsym(RTLD_DEFAULT, "getaddrinfo") == reinterpret_cast<void*>(&getaddrinfo));
  begin_slow_lookups();
  const auto store = hive::apps::make_s3_store({"http://slow.invalid/bucket", "", "region"}, {},
                                               hive::apps::make_fixed_credentials({"access", "secret", ""}, "a test"));
  auto read = std::async(std::launch::async, [&store] { return store->get("name"); });
  CHECK(wait_for_lookup([] { return slow_lookups_begun == 1; }));
  store->abort_calls();
  const auto aborted = read.get();
  CHECK(aborted.failure().code == hive::errc::unavailable);
  CHECK_THAT(aborted.failure().message, Catch::Contains("aborted"));  // and not timed out
  CHECK(slow_lookups_ended == 0);
  may_slow_lookups_end = true;
  CHECK(wait_for_lookup([] { return slow_lookups_ended == slow_lookups_begun; }));
}
