#include "base/trace_context.hpp"

#include <catch2/catch.hpp>
#include <set>

using namespace hive;

TEST_CASE("a trace context is read and written as the standard's example") {
  const std::string text = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  const auto context = parse_trace_parent(text);
  REQUIRE(context);
  CHECK(context->trace_id == "0af7651916cd43dd8448eb211c80319c");
  CHECK(context->span_id == "b7ad6b7169203331");
  CHECK(to_trace_parent(*context) == text);
}

TEST_CASE("what is no trace context is none") {
  const auto* const text = GENERATE("", "00", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331",
                                    "01-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
                                    "00-0AF7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
                                    "00-00000000000000000000000000000000-b7ad6b7169203331-01",
                                    "00-0af7651916cd43dd8448eb211c80319c-0000000000000000-01");
  CHECK_FALSE(parse_trace_parent(text));
}

TEST_CASE("each part of each attempt of each task has a span of its own, always the same") {
  const std::string trace = derive_trace_id(1, 2);
  CHECK(trace.size() == 32);
  CHECK(trace != derive_trace_id(2, 1));
  std::set<std::string> spans;
  for (std::uint64_t task = 1; task <= 100; ++task) {
    for (std::uint32_t attempt = 0; attempt < 5; ++attempt) {
      for (const auto part : {span_part::task, span_part::wait, span_part::lease, span_part::run})
        spans.insert(span_id_of(trace, task, attempt, part));
    }
  }
  CHECK(spans.size() == 2'000);
  CHECK(spans.begin()->size() == 16);
  CHECK(span_id_of(trace, 7, 1, span_part::run) == span_id_of(trace, 7, 1, span_part::run));
}

TEST_CASE("a traceparent keeps its sampled flag, and a header of a later version is read as version 00") {
  const std::string ids = "-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-";
  CHECK(to_trace_parent(parse_trace_parent("00" + ids + "00").value()) == "00" + ids + "00");
  CHECK(parse_trace_parent("00" + ids + "03").value().is_sampled);
  CHECK(accept_trace_parent("01" + ids + "01-more") == "00" + ids + "01");
  for (const std::string& invalid : {"00" + ids + "zz", "ff" + ids + "01", "00" + ids + "01-more", "01" + ids + "01x"})
    CHECK(accept_trace_parent(invalid).empty());
}

TEST_CASE("a tracestate is cut between its entries, and an invalid one is dropped") {
  CHECK(accept_trace_state(" a=b ,, c=d") == "a=b,c=d");
  CHECK(accept_trace_state("a=b,c=" + std::string(600, 'x')) == "a=b");
  CHECK(accept_trace_state(GENERATE("a", "a=", "=b", "a=b,c", "a=\n")).empty());
}
