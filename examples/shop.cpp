// The program of docs/clients/cpp.md: serves the handlers of shop.hpp, and calls them.
//
//   HIVE_ENDPOINT=127.0.0.1:7117 ./shop tasks|orders|plan
#include "shop.hpp"

#include <exception>
#include <iostream>
#include <string>
#include <string_view>

namespace shop {
namespace {

void call_tasks(hive::app& app) {
  const receipt done = app.run(ship, {"a lamp", "Bergen"});
  std::cout << done.text << "\n";

  const hive::handle<receipt> later = app.submit(ship, {"a clock", "Oslo"}, {.idempotency_key = "parcel-17"});
  std::cout << later.result().text << "\n";
}

void place_orders(hive::app& app, const bank& payments) {
  for (const std::string address : {"Oslo", "Atlantis"}) {
    const auto run = app.submit(order, {"a book", 1250});
    run.signal("address", address);
    try {
      std::cout << run.result().text << "\n";
    } catch (const hive::failure& failed) {
      std::cout << failed.what() << "\n";
    }
  }
  std::cout << payments.statement();
}

void run_plan(hive::app& app) {
  hive::plan plan;
  const auto first = plan.add("first", add, 1, 2);
  const auto second = plan.add("second", add, 3, 4);
  const auto total = plan.add("total", add, first, second);
  std::cout << app.run(plan, total) << "\n";
}

int run_part(std::string_view part) {
  bank payments;  // before the app, whose handlers use it
  hive::app app{"shop"};
  add_handlers(app, payments);
  app.start();

  if (part == "tasks") {
    call_tasks(app);
  } else if (part == "orders") {
    place_orders(app, payments);
  } else if (part == "plan") {
    run_plan(app);
  } else {
    std::cerr << "usage: shop tasks|orders|plan\n";
    return 2;
  }
  return 0;
}

}  // namespace
}  // namespace shop

int main(int argc, char** argv) try {
  return shop::run_part(argc == 2 ? argv[1] : "");
} catch (const std::exception& thrown) {
  std::cerr << thrown.what() << "\n";
  return 1;
}
