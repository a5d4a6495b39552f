#include <chrono>
#include <exception>
#include <filesystem>
#include <string>
#include <thread>

#include "client/hive.hpp"
#include "tests/integration/support/durable_handlers.hpp"

namespace hive::test {
namespace {

struct handover {
  std::uint32_t first_attempt;
  std::uint32_t second_attempt;
  std::string key;
};

constexpr workflow<int(int)> tree{"tree"};
constexpr workflow<void()> narrating{"narrating"};
constexpr workflow<std::size_t()> paged{"paged"};
constexpr workflow<std::string()> swallowing{"swallowing"};
constexpr workflow<handover(std::string)> relaying{"relaying"};
constexpr workflow<void()> misnamed{"misnamed"};

/// Counts the leaves of a binary tree of calls.
int count_leaves(context& ctx, int depth) {
  if (depth == 0) return 1;
  const auto left = ctx.start(tree, depth - 1);
  const auto [one, other] = ctx.all(left, ctx.start(tree, depth - 1));
  return one + other;
}

void narrate(context& ctx) {
  ctx.log("start");
  for (int i = 0; i < 3; ++i) ctx.log("got " + std::to_string(ctx.signal<int>("line")));
}

/// Its journal has several pages.
std::size_t fill_pages(context& ctx) {
  const auto page = [](int number) { return std::string(200'000, static_cast<char>('a' + number)); };
  std::size_t bytes = 0;
  for (int number = 0; number < 4; ++number) bytes += ctx.step("page", page, number).size();
  ctx.signal("go");
  return bytes;
}

std::string swallow(context& ctx) {
  try {
    return ctx.signal<std::string>("go");
  } catch (const std::exception&) {
    return "caught as an exception";
  } catch (...) {
    return "swallowed";
  }
}

/// Its first step lasts until the file `flag` exists.
handover hand_over(context& ctx, const std::string& flag) {
  const auto await_flag = [](const std::string& file) {
    step_log("in the first step");
    while (!std::filesystem::exists(file))
      std::this_thread::sleep_for(std::chrono::milliseconds{5});  // sleep-allowed: polls for a file
    return running_attempt::here().number;
  };
  return {.first_attempt = ctx.step("first", await_flag, flag),
          .second_attempt = ctx.step("second", [] { return running_attempt::here().number; }),
          .key = ctx.step("second", step_key)};
}

}  // namespace

void add_durable_api_handlers(app& to) {
  to.on(tree, count_leaves);
  to.on(narrating, narrate);
  to.on(paged, fill_pages);
  to.on(swallowing, swallow);
  to.on(relaying, hand_over);
  to.on(misnamed, [](context& ctx) { ctx.step("a#1", [] {}); });
}

}  // namespace hive::test
