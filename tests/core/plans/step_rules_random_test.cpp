// Random plans, to which everything happens that may, against a page of plain code that says what the documentation
// says (rules_model.cpp).
#include <cstdlib>
#include <map>
#include <string>

#include "tests/core/plans/plan_life.hpp"

using namespace hive;
using namespace hive::test;

namespace {

int number_from(const char* variable, int otherwise) {
  const char* const text = std::getenv(variable);
  return text != nullptr ? std::atoi(text) : otherwise;
}

}  // namespace

TEST_CASE("random plans end as the documentation says, whatever happens to them") {
  // HIVE_PROPERTY_SEQUENCES and HIVE_PROPERTY_SEED: more of it, or one that failed.
  const int first = number_from("HIVE_PROPERTY_SEED", 1);
  const int count = number_from("HIVE_PROPERTY_SEQUENCES", 2000);
  constexpr int lives_max = 3;  // of one plan: it is retried
  for (int seed = first; seed < first + count; ++seed) {
    random_source random{static_cast<std::uint64_t>(seed)};
    random_plan plan{random};
    if (seed % 2 == 0) plan.add_computed_rules(random);
    plan.settle_triggers(random);
    const bool is_disturbed = random.is_one_in(2);
    plan_life life{random, plan, is_disturbed};
    for (int lives = 1; lives <= lives_max; ++lives) {
      CAPTURE(seed, lives);
      const plan_story& story = life.run();
      const rules_model model{plan, story};
      for (const std::string& objection : model.objections()) {
        UNSCOPED_INFO(plan.document().DebugString());
        FAIL_CHECK(objection);
      }
      if (!model.may_be_retried() || !is_disturbed) break;
      life.retry(model.retried());
    }
  }
}

TEST_CASE("conditions, waits and arrays write at each level what they always did") {
  // If one differs: CONTRIBUTING.md, "Changing a rule".
  const std::map<std::uint32_t, std::uint64_t> known{{23, 0x4bdf818a1c3f9229}, {24, 0x4bdf818a1c3f9229}};
  for (std::uint32_t level = core::rules_level_min; level <= core::rules_level_max; ++level) {
    std::uint64_t sum = 0;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
      random_source random{seed};
      random_plan plan{random};
      if (seed % 2 == 0) plan.add_computed_rules(random);
      plan.settle_triggers(random);
      plan_life life{random, plan, true, level};
      life.run();
      sum += life.digest();
    }
    CAPTURE(level);
    CHECK(sum == known.at(level));
  }
}
