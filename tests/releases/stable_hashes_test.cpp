// Hashes that are stored, or that programs of different releases compare. Their values must never change.
#include <array>
#include <catch2/catch.hpp>
#include <string>

#include "actors/replicator/member_store.hpp"
#include "base/trace_context.hpp"
#include "core/cron/firings.hpp"
#include "core/expr/shell/shell_script.hpp"
#include "core/listing/page_token.hpp"
#include "core/tasks/backoff.hpp"
#include "http_api/requests/call_header.hpp"

namespace hive {
namespace {

// Has bytes above 127, which a hash must not treat as negative.
const std::string hashed_name = "z\xC3\xBCrich";

TEST_CASE("founders of all releases derive the same lineage") {
  config::node_config settings;
  settings.cluster.name = hashed_name;
  settings.cluster.peers = {"2=b:7118", "1=a:7118"};
  CHECK(lineage_of(settings, founders_of(settings).value()) == 13175236992153981725ULL);
}

TEST_CASE("nodes and workers of all releases derive the same span id") {
  CHECK(span_id_of("4bf92f3577b34da6a3ce929d0e0e4736", 7, 2, span_part::run) == "93b1a9f6ed60b267");
}

TEST_CASE("a schedule's jitter is the same in all releases") {
  v1::ScheduleSpec spec;
  spec.set_name(hashed_name);
  spec.add_cron("0 0 * * *");
  spec.set_jitter_ms(3'600'000);
  CHECK(cron::start_of(spec, cron::calendar::make(spec).value(), 0) == 3215534);
}

TEST_CASE("a retry's jitter is the same in all releases") {
  v1::RetryPolicy policy;
  policy.set_backoff_initial_ms(1'000'000);
  policy.set_backoff_max_ms(1'000'000);
  policy.set_jitter_permille(1'000);
  CHECK(core::backoff_ms(policy, {}, 1, task_id{7}, 2) == 188166);
}

TEST_CASE("a here-document gets the same new end marker in all releases") {
  std::array<expr::shell_value, 1> values;
  values[0].text = hashed_name + "\nEOF";
  expr::budget cost;
  const auto script =
      expr::fill_literal_script(std::string{"cat <<EOF\n"} + '\0' + "\nEOF", values, cost, "bash").value();
  CHECK(script.substr(script.rfind('\n') + 1) == "EOF_15621285367276893770");
}

TEST_CASE("a page token is the same in all releases") {
  v1::ListTasksRequest request;
  request.set_queue(hashed_name);
  CHECK(core::views::encode_page_token(request, {{1, 2}, 3}) == "ff80acfc0000000100000000000000020000000000000003");
}

TEST_CASE("members of all releases derive the same hash from an HTTP request") {
  gateway::api_call call;
  call.request = {"POST", "/api/v1/tasks", "", {{"Hive-Call-Id", "0123456789abcdef0123"}}, hashed_name};
  call.query = {{"name", "value"}};
  const auto identity =
      gateway::read_call_identity(*schema::find_operation(*v1::CreateTasksRequest::descriptor()), call);
  CHECK(identity.value().request_hash() == 2687760882612097683ULL);
}

}  // namespace
}  // namespace hive
