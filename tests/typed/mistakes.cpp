// Must not compile. check-mistakes expects exactly one error for each marked line, with the words behind the mark.
#include "client/hive.hpp"

struct two {
  int left;
  int right;
};
struct derived : two {
  int more;
};
class closed {
  int secret_;
};
struct with_array {
  std::optional<int> first;
  int numbers[3];
};
struct with_pointer {
  int* number;
};
struct with_reference {
  const int& number;
};
struct wide {
  int a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x, y, z, aa, ab, ac, ad, ae, af, ag;
};
struct with_bits {
  int flags : 3;
};
struct bank {
  int charge(int cents);
};
enum loose { one };

void mistakes(hive::plan& plan, const hive::plan_step<std::string>& text) {
  constexpr hive::task<int(two)> add{"add"};
  hive::decode<derived>("");                                // error: a base class
  hive::decode<closed>("");                                 // error: specialize hive::codec for it
  hive::decode<with_array>("");                             // error: cannot store a C array
  hive::decode<with_pointer>("");                           // error: cannot store a pointer
  hive::decode<with_reference>("");                         // error: a reference or const member
  hive::decode<wide>("");                                   // error: at most 32 members
  hive::decode<loose>("");                                  // error: make it an enum class
  hive::decode<std::string_view>("");                       // error: must own its text
  hive::decode<std::chrono::steady_clock::time_point>("");  // error: only the times of std::chrono::system_clock
  plan.add("few", add, 1);                                  // error: one argument for each member
  plan.add("step", add, text, 1);                           // error: the result of this step has another type
  plan.add("text", add, "1", 1);                            // error: this argument has another type
  plan.add("fraction", add, 1.5, 1);                        // error: this argument would be narrowed
  hive::decode<with_bits>("");                              // error: cannot store a bit-field
  hive::task<std::vector<std::byte>()>{"bytes"};            // error: put bytes into a struct
}

void narrowings(hive::app& app, hive::context& ctx, hive::undo& undo, hive::plan& plan, bank& payments) {
  constexpr hive::task<std::optional<int>(long)> count{"count"};
  constexpr hive::workflow<void(long)> flow{"flow"};
  app.on(count, [](int number) { return number; });              // error: would narrow the input
  app.on(count, [](int, hive::reply<std::optional<int>>) {});    // error: would narrow the input
  app.on(flow, [](auto&, std::optional<int>) {});                // error: would narrow the input
  app.on(count, [](long) { return 12.75; });                     // error: without narrowing
  ctx.step("charge", &bank::charge, std::ref(payments), 19.99);  // error: a step's argument would be narrowed
  undo.add("refund", &bank::charge, std::ref(payments), 1L);     // error: a step's argument would be narrowed
  plan.add("big", hive::task<void(double)>{"half"}, 1L);         // error: this argument would be narrowed
}

class hidden;
struct handle {
  explicit handle(const hidden& details);
};
struct overloads {
  void operator()(int number) const;
  void operator()(long number) const;
  void operator()(const hidden& details) const;
};

// These lose nothing, and must compile.
void widenings(hive::app& app, hive::context& ctx, hive::plan& plan, bank& payments, handle& opened, hidden& details) {
  constexpr hive::task<std::optional<double>(int)> half{"half"};
  app.on(half, [](long) { return 1; });
  app.on(half, [](hive::job&, const std::optional<double>& number) { return number; });
  app.on(half, [](auto number) { return number / 2; });
  app.on(half, [](auto number, hive::reply<std::optional<double>> done) { done.send(number / 2); });
  app.on(hive::workflow<void(int)>{"flow"}, [](hive::context&, long) {});
  ctx.step("charge", &bank::charge, std::ref(payments), short{1});
  ctx.step(
      "use", [](const handle&) {}, std::ref(opened));
  ctx.step("number", overloads{}, 1L);
  ctx.step("details", overloads{}, std::ref(details));
  ctx.step(
      "sum", [](auto left, double right, std::string_view) { return left + right; }, 1L, 2, "text");
  plan.add("small", hive::task<void(double)>{"half"}, 1);
}

using hive::detail::narrows;
static_assert(narrows<int, unsigned> && narrows<unsigned, int> && narrows<int, bool> && narrows<double, float>);
static_assert(narrows<const char*, bool> && narrows<std::optional<long>, std::optional<int>>);
static_assert(narrows<std::pair<int, long>, std::optional<std::pair<int, int>>>);
static_assert(!narrows<unsigned, long> && !narrows<float, double> && !narrows<std::nullopt_t, std::optional<int>>);
