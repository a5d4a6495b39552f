// Must not compile. check-mistakes expects exactly one error for each marked line, with the words behind the mark.
#include "client/plan.hpp"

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
enum loose { one };

void mistakes(hive::plan& plan, const hive::plan_step<std::string>& text) {
  constexpr hive::task<int(two)> add{"add"};
  hive::decode<derived>("");                                // error: a base class
  hive::decode<closed>("");                                 // error: without constructors or private members
  hive::decode<with_array>("");                             // error: cannot store a C array
  hive::decode<with_pointer>("");                           // error: cannot store a pointer
  hive::decode<with_reference>("");                         // error: a reference or const member
  hive::decode<wide>("");                                   // error: at most 32 members
  hive::decode<loose>("");                                  // error: make it an enum class
  hive::decode<std::string_view>("");                       // error: must own its text
  hive::decode<std::chrono::steady_clock::time_point>("");  // error: only the times of std::chrono::system_clock
  plan.add("few", add, 1);                                  // error: one argument for each member
  plan.add("step", add, text, 1);                           // error: the result of this step has another type
  plan.add("fraction", add, 1.5, 1);                        // error: this argument has another type
  hive::task<std::vector<std::byte>()>{"bytes"};            // error: put bytes into a struct
}
