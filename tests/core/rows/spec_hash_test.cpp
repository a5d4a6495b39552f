#include <catch2/catch.hpp>
#include <string>

#include "core/tables/content_hash.hpp"

namespace hive::core {

TEST_CASE("the stored hash of a spec covers its bytes without the key, the retry policy and the trace") {
  v1::TaskSpec spec;
  spec.set_type("t");
  spec.set_payload(std::string(GENERATE(0U, 300U), '\x5a'));
  spec.mutable_timeouts()->set_run_ms(5);
  spec.set_queue("q");
  spec.set_stage("s");
  v1::RetryPolicy asked;
  asked.set_max_attempts(3);
  content_hash expected;
  expected.add(spec.SerializeAsString());
  expected.add(asked.SerializeAsString());
  CHECK(content_hash_of(spec, asked) == expected.value());
  spec.set_idempotency_key("key");
  spec.mutable_retry()->set_max_attempts(9);
  spec.set_trace_parent("parent");
  spec.set_trace_state("state");
  CHECK(content_hash_of(spec, asked) == expected.value());
}

}  // namespace hive::core
