# hive::expr: the language of conditions and templates in plans, evaluated the same on every machine.
hive_batch(functions notation regex)
hive_library(expr PRECOMPILED rules SOURCES budget.cpp evaluator.cpp expression.cpp json.cpp json_template.cpp
  literal_code.cpp process_template.cpp spelling.cpp strict_shell.cpp text_template.cpp value.cpp
  functions/edit_functions.cpp functions/functions.cpp functions/operators.cpp functions/text_functions.cpp
  language/lexer.cpp language/parser.cpp language/string_literal.cpp language/syntax.cpp language/types.cpp
  notation/characters.cpp notation/json_scanner.cpp notation/number_text.cpp
  regex/regex.cpp regex/regex_classes.cpp regex/regex_parser.cpp regex/regex_program.cpp
  shell/command_words.cpp shell/evaluated_words.cpp shell/shell_commands.cpp shell/shell_context.cpp
  shell/literal_values.cpp shell/shell_scanner.cpp
  LINKS hive::base)
# A multiplication and an addition made one would round once instead of twice, on those processors that can.
target_compile_options(hive_expr PRIVATE -ffp-contract=off)
