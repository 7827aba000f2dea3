import type { Model } from './model.ts';
import { shellTables } from './tables.ts';

export function bashScript(model: Model): string {
  return `# bash completion for baton. Load it now: source <(baton completion bash)
# Install it: baton completion bash > ~/.local/share/bash-completion/completions/baton

${shellTables(model)}
# Bash splits words at ':' and '=' too. Here HOST:PORT is one word again, and --name=value two.
# Only what comes after 'head' is replaced by what is offered.
__baton_join() {
  local i word rest=$COMP_LINE
  for ((i = 0; i <= COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if ((last < 0)) || [[ $rest == [[:space:]]* ]]; then
      words[++last]=$word head=''
    elif [[ $word == = && \${words[last]} == -* ]]; then
      words[++last]='' head=''
    else
      head=\${words[last]}
      words[last]+=$word
      [[ $word == [:=]* ]] && head=\${words[last]}
    fi
    rest=\${rest#*"$word"}
  done
}

__baton_ask() {
  local i flags=()
  for ((i = 1; i < last; i++)); do
    case "\${words[i]}" in
      --dir | --context | --server | --token | --certs) flags+=("\${words[i]}" "\${words[i + 1]}") ;;
    esac
  done
  "\${words[0]}" complete-names "$1" "\${flags[@]}" 2>/dev/null </dev/null
}

# Names of files may have spaces: what is asked for comes a line each.
__baton_offer() {
  local line
  while IFS= read -r line; do
    line=\${line%%$'\\t'*}
    [[ $line == "$cur"* ]] && COMPREPLY+=("$line")
  done
}

__baton_complete() {
  local kept=$cur before=''
  case "$1" in
    '' | anything) ;;
    files) compopt -o filenames 2>/dev/null; __baton_offer < <(compgen -f -- "$cur") ;;
    directories) compopt -o filenames 2>/dev/null; __baton_offer < <(compgen -d -- "$cur") ;;
    of-kind) __baton_complete "$(__baton_kind "$first")" ;;
    kinds-or-functions) __baton_complete kinds; __baton_complete functions ;;
    event-kinds)
      [[ $cur == *,* ]] && before=\${cur%,*},
      cur=\${cur##*,}
      __baton_offer < <(__baton_words "$1")
      cur=$kept
      COMPREPLY=("\${COMPREPLY[@]/#/$before}")
      ;;
    *) if __baton_asks "$1"; then __baton_offer < <(__baton_ask "$1"); else __baton_offer < <(__baton_words "$1"); fi ;;
  esac
}

_baton() {
  local words=() last=-1 head=''
  COMPREPLY=()
  __baton_join
  __baton_find
  COMPREPLY=("\${COMPREPLY[@]#"$head"}")
}

__baton_find() {
  local cur=\${words[last]} prev=\${words[last - 1]} command='' first='' at=0 i word
  for ((i = 1; i < last; i++)); do
    word=\${words[i]}
    case "$word" in
      --) __baton_complete files; return ;;
      -*)
        __baton_takes "$command" "$word" && ((i++))
        ;;
      *)
        if __baton_is_group "$command"; then
          command=\${command:+$command }$word
        else
          ((at == 0)) && first=$word
          ((at++))
        fi
        ;;
    esac
  done
  if [[ $prev == -* ]] && __baton_takes "$command" "$prev"; then
    __baton_complete "$(__baton_value "$command" "$prev")"
  elif [[ $cur == -* ]]; then
    __baton_offer < <(__baton_options "$command")
  elif __baton_is_group "$command"; then
    __baton_offer < <(__baton_commands "$command")
  else
    __baton_complete "$(__baton_position "$command" "$at")"
  fi
}

complete -F _baton baton
`;
}
