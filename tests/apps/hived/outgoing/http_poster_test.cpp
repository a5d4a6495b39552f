#include "apps/hived/outgoing/http_poster.hpp"

#include <catch2/catch.hpp>
#include <future>

#include "tests/apps/hived/outgoing/receiver.hpp"

using namespace hive;
using namespace hive::test;
using outgoing::http_answer;
using outgoing::http_post;

namespace {

http_answer answer_to(outgoing::http_poster& poster, http_post what) {
  std::promise<http_answer> done;
  poster.post(std::move(what), [&done](http_answer answer) { done.set_value(std::move(answer)); });
  auto answer = done.get_future();
  REQUIRE(answer.wait_for(std::chrono::seconds{30}) == std::future_status::ready);
  return answer.get();
}

http_post to(const std::string& url) {
  http_post post;
  post.url = url;
  post.headers = {"X-Test: yes"};
  post.body = std::string("a\0b", 3);
  return post;
}

}  // namespace

TEST_CASE("a post arrives byte for byte, and its answer is told") {
  receiver server;
  outgoing::http_poster poster{true};
  CHECK(answer_to(poster, to(server.url())).status == 204);
  const auto got = server.wait(1).front();
  CHECK(got.method == "POST");
  CHECK(got.path == "/hook");
  CHECK(got.body == std::string("a\0b", 3));
  CHECK(got.header("X-Test") == "yes");
  server.answer_with(503);
  CHECK(answer_to(poster, to(server.url())).status == 503);
}

TEST_CASE("this machine is not posted to by whoever may not") {
  receiver server;
  outgoing::http_poster poster{false};
  const auto host = GENERATE(std::string("127.0.0.1"), std::string("localhost"), std::string("0x7f000001"));
  const auto answer = answer_to(poster, to("http://" + host + ":" + std::to_string(server.port()) + "/"));
  CHECK(answer.status == 0);
  CHECK_THAT(answer.error, Catch::Contains("local or private"));
}

TEST_CASE("who does not answer is not waited for, and nobody stands behind them") {
  const receiver good;
  outgoing::http_poster poster{true};
  auto refused = to("http://127.0.0.1:1/");
  CHECK(answer_to(poster, refused).status == 0);
  CHECK_FALSE(answer_to(poster, refused).error.empty());
  // A port that takes connections and says nothing: the server of a request whose body never ends.
  std::promise<http_answer> late;
  auto silent = to("http://127.0.0.1:" + std::to_string(good.port()) + "/");
  silent.headers = {"Expect:", "Transfer-Encoding: chunked", "Content-Length: 10"};
  silent.timeout = std::chrono::milliseconds{300};
  poster.post(silent, [&late](http_answer answer) { late.set_value(std::move(answer)); });
  CHECK(answer_to(poster, to(good.url())).status == 204);
  CHECK(late.get_future().wait_for(std::chrono::seconds{30}) == std::future_status::ready);
}

TEST_CASE("a proxy does not lead past the address guard") {
  receiver proxy;
  const receiver target;
  outgoing::http_poster poster{false, {{}, proxy.url("")}};
  CHECK_THAT(answer_to(poster, to(target.url())).error, Catch::Contains("local or private"));
  CHECK(proxy.wait(0UL).empty());
}
