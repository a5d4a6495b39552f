// The test that docs/clients/cpp-testing.md shows, and the right examples of docs/clients/cpp-rules.md.
#include <catch2/catch.hpp>
#include <hive/client/test_node.hpp>

#include "examples/shop.hpp"

using namespace shop;

TEST_CASE("an order without an address is refunded") {
  const hive::test_node node;
  bank payments;
  hive::app app{"shop", node.options()};
  add_handlers(app, payments);
  app.start();

  CHECK_THROWS_AS(app.run(order, {"a book", 1250}), hive::failure);
  CHECK(payments.statement() == "charged 1250\nrefunded 1250\n");
}

// The examples of the rules are only compiled.
namespace rules {

using namespace std::chrono_literals;

void cool_off(hive::context& ctx) { ctx.sleep("cool off", 24h); }  // sleep-allowed: a journal call

auto stamp_and_transfer(hive::context& ctx, void (&transfer)(const std::string&, const std::string&)) {
  const auto ordered_at = ctx.now();
  const auto from = ctx.uuid();
  const auto to = ctx.uuid();
  transfer(from, to);
  return ordered_at;
}

}  // namespace rules
